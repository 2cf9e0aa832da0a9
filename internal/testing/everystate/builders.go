package everystate

import (
	"sync"
	"time"

	"github.com/kolkstreams/kolk/topology"
)

// The latest release has other names for these builders. It is compiled with
// integration/upgrade/testdata/builders.go in place of this file.

// Unordered returns the builder that replaces New of 0.7.0.
func Unordered() *topology.Builder { return topology.NewUnordered() }

// Ordered returns the builder that replaces New and Ordered of 0.7.0. The delay adds to the grace
// period of windows. With one as long as TradesIdle, their stores would be restored anew.
func Ordered(delay time.Duration) *topology.Builder { return topology.NewStrict(delay) }

// sorting has the builders of Sorting as keys.
var sorting sync.Map

// Sorting returns the default builder. The parts give their topics event times, so it sorts them.
func Sorting() *topology.Builder {
	b := topology.New()
	sorting.Store(b, nil)
	return b
}

func (p *program) timed(t topology.Topic[string, string]) topology.Topic[string, string] {
	if _, ok := sorting.Load(p.Builder); ok {
		return t.TimedByTimestamp()
	}
	return t
}
