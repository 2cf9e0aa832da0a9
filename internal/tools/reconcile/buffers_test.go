//go:build scenarios

package reconcile

import (
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

// A nudge may release a row earlier than the next record of the table would.
func TestJoinWithAThrottledTableIsDoubted(t *testing.T) {
	for _, isThrottled := range []bool{false, true} {
		b := topology.NewUnordered()
		rows := b.Table("rows", topology.NewTopic("rows", serde.String(), serde.String()), few)
		if isThrottled {
			rows = rows.Throttle("slow", time.Second)
		}
		b.Stream(words).JoinTable(rows, func(_, v string) string { return v }).GroupByKey().Count("counts", few)
		w := witnessOf(t, b)
		w.doubtOperators()
		up := w.upstream(w.Writers["counts"]...)
		if got := slices.ContainsFunc(w.doubts, func(d *doubt) bool { return up[d.node] }); got != isThrottled {
			t.Errorf("throttled: %v, doubted: %v", isThrottled, got)
		}
	}
}
