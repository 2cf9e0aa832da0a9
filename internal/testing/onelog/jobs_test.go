//go:build scenarios

package onelog

import (
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

var few = store.FiniteKeys(100_000)

const clock = "02T15:04:05"

// finals sends "key=start count" for each closed window.
func finals(t topology.WindowTable[string, int64]) {
	t.Final().ByKey(func(k window.Key[string], n int64) string { return k.Start().Format(clock) + " " + text(n) }).To(out)
}

// batchFinals is what finals must send for tumbling windows of events by Ref.
func batchFinals(events []event, size time.Duration) (want []string) {
	counts := map[string]int64{}
	for _, e := range events {
		counts[e.Ref+"="+e.At.UTC().Truncate(size).Format(clock)]++
	}
	for name, n := range counts {
		want = append(want, name+" "+text(n))
	}
	return want
}

// kinds sends "key=kind".
func kinds(s stream) { s.MapValues(func(e event) string { return e.Kind }).To(out) }

// The next three give an event "unpaid" for each "order" without a "paid" of its key in time.

func unpaidByJoin(orders, payments stream, within time.Duration) stream {
	return orders.LeftJoin("paid", payments, window.Following(within).Grace(5*second), func(o event, p *event) event {
		if p == nil {
			o.Kind = "unpaid"
		}
		return o
	}).FilterValues(is("unpaid"))
}

func unpaidBySequence(s stream, within time.Duration) stream {
	pattern := topology.First("order", is("order")).ThenNot("paid", is("paid")).Within(within)
	return s.Sequence("unpaid", pattern, func(_ string, m topology.Match[event]) event {
		o := m.At("order")
		o.Kind = "unpaid"
		return o
	})
}

func unpaidByTimer(s stream, within time.Duration, by processor.Clock) stream {
	deadlines := store.NewTimers("deadlines", serde.String())
	return s.Process("watch", func() *watch { return &watch{deadlines: deadlines, within: within, by: by} }, deadlines).Stream
}

// watch is the processor of docs/processors.md, and a payment cancels its timer.
type watch struct {
	deadlines store.TimersHandle[string]
	within    time.Duration
	by        processor.Clock
	timers    *store.Timers[string]
}

func (w *watch) Init(ctx *processor.Context[string, event]) error {
	w.timers = ctx.Timers(w.deadlines, w.by, func(key, _ string, at time.Time) error {
		ctx.Forward(processor.Record[string, event]{Key: key, Value: event{ID: key, Kind: "unpaid", At: at}, Time: at})
		return nil
	})
	return nil
}

func (w *watch) Process(_ *processor.Context[string, event], r processor.Record[string, event]) error {
	switch r.Value.Kind {
	case "order":
		w.timers.Set(r.Key, "due", r.Time.Add(w.within))
	case "paid":
		w.timers.Cancel(r.Key, "due")
	}
	return nil
}
