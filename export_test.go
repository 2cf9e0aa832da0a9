package kolk

import (
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// For the tests of package kolk_test, which can import internal/testing/apptest.
var (
	HealthFormat = healthFormat
	Counting     = counting
)

func SetNotice(a *App, n notice.Notice) { a.status.Notice(n) }

var (
	words  = topology.NewTopic("words", serde.String(), serde.String())
	totals = topology.NewTopic("totals", serde.String(), serde.Int64())
)

// counting counts the records of each key.
func counting(opts ...topology.StateOption) *topology.Builder {
	b := topology.NewUnordered()
	b.Stream(words).GroupByKey().Count("counts", store.FiniteKeys(1000), opts...).To(totals)
	return b
}
