//go:build scenarios

package roundtrips

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

var rows = topology.NewTopic("rows", serde.String(), serde.String())

func one(string, *string) int64 { return 1 }

func joinRows(b *topology.Builder) {
	table := b.Table("rows", rows, store.FiniteKeys(1_000_000), store.InMemory())
	b.Stream(events).LeftJoinTable(table, one).To(totals)
}

func joinGlobalRows(b *topology.Builder) {
	table := b.GlobalTable("rows", rows, store.FiniteKeys(1))
	b.Stream(events).LeftJoinGlobal(table, func(key, _ string) (string, bool) { return key, true }, one).To(totals)
}

func countWindowsAfterHop(b *topology.Builder) {
	b.Stream(events).Repartition("hop").GroupByKey().Windowed(window.Tumbling(time.Minute)).
		Count("counts", store.InMemory()).Stream().ByKey(func(_ window.Key[string], n int64) int64 { return n }).To(totals)
}

// sendsOne is a processor that sends the value 1 for each record.
type sendsOne struct{}

func (sendsOne) Process(ctx *processor.Context[string, int64], r processor.Record[string, string]) error {
	ctx.Forward(processor.Record[string, int64]{Key: r.Key, Value: 1, Time: r.Time})
	return nil
}

func processEvents(b *topology.Builder) {
	b.Stream(events).Process("one", func() sendsOne { return sendsOne{} }).To(totals)
}

// The former figures are those of a worker that fetches each record at once. Those of the windows
// are of a worker that shortens its interval for a repartition topic: see pace.Pacer.PlanWakeUp.
func TestNewStrictNeedsFewRequests(t *testing.T) {
	busy := []string{"rows"}
	for name, want := range map[string]struct {
		service
		busy               []string
		requests           int
		formerDelay        time.Duration
		formerTransactions int
	}{
		"join, busy":         {service{1000, 2, false, joinRows}, busy, 190, 108 * ms, 15},
		"join, quiet":        {service{1000, 2, false, joinRows}, nil, 200, 2110 * ms, 15},
		"windows, 10":        {service{10, 2, false, countWindowsAfterHop}, nil, 140, 200 * ms, 14},
		"windows, 100":       {service{100, 2, false, countWindowsAfterHop}, nil, 170, 210 * ms, 17},
		"windows, 1000":      {service{1000, 2, false, countWindowsAfterHop}, nil, 270, 210 * ms, 17},
		"wide windows, 10":   {service{10, 8, true, countWindowsAfterHop}, nil, 450, 100 * ms, 20},
		"wide windows, 100":  {service{100, 8, true, countWindowsAfterHop}, nil, 750, 190 * ms, 65},
		"wide windows, 1000": {service{1000, 8, true, countWindowsAfterHop}, nil, 1350, 190 * ms, 65},
		"processor":          {service{1000, 2, false, processEvents}, nil, 160, 105 * ms, 15},
		"global table":       {service{1000, 2, false, joinGlobalRows}, nil, 160, 105 * ms, 15},
	} {
		t.Run(name, func(t *testing.T) {
			got := want.measure(t, topology.NewStrict(2*time.Second), want.busy...)
			if got.allRequests() > want.requests {
				t.Errorf("want at most %d requests", want.requests)
			}
			if got.median() > want.formerDelay*11/10 {
				t.Errorf("want at most 1.1 times a median delay of %v", want.formerDelay)
			}
			if 10*got.requests["EndTxn"] > 11*want.formerTransactions {
				t.Errorf("want at most 1.1 times %d transactions a second", want.formerTransactions)
			}
		})
	}
}
