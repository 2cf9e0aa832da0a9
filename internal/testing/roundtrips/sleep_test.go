//go:build scenarios

package roundtrips

import (
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// heartbeats notes, whenever its timer fires, how old the last record is that it has got.
type heartbeats struct {
	last time.Time
	ages map[time.Time]time.Duration
}

func (h *heartbeats) Init(ctx *processor.Context[string, int64]) error {
	ctx.Every(313*ms, processor.WallTime, func(time.Time) error {
		if !h.last.IsZero() {
			h.ages[time.Now()] = time.Since(h.last)
		}
		return nil
	})
	return nil
}

func (h *heartbeats) Process(ctx *processor.Context[string, int64], r processor.Record[string, string]) error {
	h.last = r.Time
	return sendsOne{}.Process(ctx, r)
}

// Half of the time goes into commits, so half of the timers fall due during one.
func TestWallTimerDoesNotOvertakeRecordsThatComeDuringACommit(t *testing.T) {
	const records, gap = 1200, 5 * ms
	apptest.Run(t, map[string]int32{"events": 1, "totals": 1}, func(w *apptest.World) {
		w.WrapConn = apptest.Link{RoundTrip: 2 * ms, Write: 30 * ms}.Wrap
		b, ages := topology.NewStrict(2*time.Second), make(map[time.Time]time.Duration)
		b.Stream(events).Process("beats", func() *heartbeats { return &heartbeats{ages: ages} }).To(totals)
		app := w.Start(b, w.Config("app")).Ready()
		lastSent := time.Now().Add(records * gap)
		exchange(w, records, gap, []byte{})
		w.OK(app.Stop())
		if len(ages) < 15 {
			t.Errorf("the timer has fired only %d times", len(ages))
		}
		for firedAt, age := range ages {
			if firedAt.Before(lastSent) && age > 4*gap {
				t.Errorf("the timer has fired when the last record was %v old", age)
			}
		}
	})
}

func TestFirstCallerWakesASleepingWorker(t *testing.T) {
	for _, intoSleep := range []time.Duration{40 * ms, 60 * ms, 80 * ms} {
		apptest.Run(t, callTopics, func(w *apptest.World) {
			w.WrapConn = apptest.Link{RoundTrip: 2 * ms, Write: 10 * ms}.Wrap
			b, config := topology.NewUnordered(), w.Config("app")
			config.Workers = 1
			counts := b.Stream(callInput).GroupByKey().Count("counts", store.FiniteKeys(1000), store.InMemory())
			c := &callee{World: w, counts: counts.Store()}
			c.app = w.Start(b, config).Ready().App
			_, err := c.app.Send(w.T.Context(), callInput, "opens the producer", "")
			w.OK(err)
			var traffic sync.WaitGroup
			defer traffic.Wait()
			traffic.Go(func() {
				for range 250 {
					w.Client.Produce(w.T.Context(), &kgo.Record{Topic: "calls", Key: []byte("other"), Value: []byte{}}, nil)
					<-time.After(10 * ms)
				}
			})
			<-time.After(2*time.Second + intoSleep)
			began := time.Now()
			c.call("key")
			if took := time.Since(began); took > 76*ms {
				t.Errorf("a call has taken %v, want its own commit and the rest of another at most", took)
			}
		})
	}
}
