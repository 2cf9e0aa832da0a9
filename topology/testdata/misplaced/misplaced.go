// Package misplaced does not compile: each operator has an option of another kind.
package misplaced

import (
	"strings"

	"github.com/kolkstreams/kolk/topology"
)

func declare(s topology.Stream[string, string], t topology.Table[string, string]) {
	s.MapValues(strings.ToUpper, topology.OnError(topology.Skip))
	s.JoinTable(t, strings.Trim, topology.OnError(topology.Skip))
	s.GroupByKey(topology.Named("groups"))
	t.Stored("rows", topology.OnError(topology.Skip))
}
