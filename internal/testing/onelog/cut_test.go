//go:build scenarios

package onelog

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The topic "other" pauses after a record of three hours ago. What follows that record decides
// whether one of two hours ago is late.
func TestPauseAtOffsetsFollowsTheLogUpToTheNextRecord(t *testing.T) {
	tea := func(w *world, age time.Duration) event { return event{ID: "tea", Ref: "tea", At: w.at(-age)} }
	garbage := func() *kgo.Record { return &kgo.Record{Topic: "other", Key: []byte("tea"), Value: []byte("{")} }
	cases := map[string]struct {
		config kolk.Config
		// write adds to "other", and returns the further events that closed windows must count.
		write func(w *world) []event
	}{
		"nothing": {write: func(*world) []event { return nil }},
		"a later record": {write: func(w *world) []event {
			w.send(other, tea(w, minute))
			return nil
		}},
		"only dropped records": {kolk.Config{OnDecodeError: topology.Skip}, func(w *world) []event {
			w.produce(garbage(), tombstone(other, "tea"))
			return nil
		}},
		"an earlier record": {write: func(w *world) []event {
			e := tea(w, 90*minute)
			w.produce(tombstone(other, "tea"), record(other, e))
			return []event{e}
		}},
		"an earlier record within MaxIdle": {kolk.Config{MaxIdle: 10 * second}, func(w *world) []event {
			e := tea(w, 90*minute)
			w.produce(tombstone(other, "tea"))
			time.AfterFunc(5*second, func() { w.send(other, e) })
			return []event{e}
		}},
	}
	inputs := map[string]func(*topology.Builder) stream{
		"own source": func(b *topology.Builder) stream { return b.Stream(in).Repartition("a").Merge(b.Stream(other)) },
		"repartitioned": func(b *topology.Builder) stream {
			return b.Stream(in).Repartition("a").Merge(b.Stream(other).Repartition("b"))
		},
	}
	for shape, input := range inputs {
		declare := ordered(func(b *topology.Builder) {
			finals(input(b).GroupByKey().Windowed(window.Tumbling(minute)).Count("n"))
		})
		for name, c := range cases {
			t.Run(shape+"/"+name, func(t *testing.T) {
				inWorld(t, 1, func(w *world) {
					w.start(c.config, declare)
					w.verb(0, declare, "pause --execute")
					w.send(other, tea(w, 3*hour))
					w.send(in, tea(w, hour), tea(w, 2*hour), tea(w, minute))
					counted := append(c.write(w), tea(w, 3*hour), tea(w, hour))
					w.verb(0, declare, "pause --at in/0@2,other/0@1 --wait 1m --execute")
					w.verb(0, declare, "resume --execute")
					w.Wait(30 * second)
					w.expect(batchFinals(counted, minute)...)
				})
			})
		}
	}
}

// Only the log closes the window of the late record, since the filter drops the one before it.
func TestPauseAtOffsetsKeepsTheGraceStrictWithinATask(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		declare := ordered(func(b *topology.Builder) {
			orders := b.Stream(in).Merge(b.Stream(other)).FilterValues(is("order"))
			finals(orders.GroupByKey().Windowed(window.Tumbling(minute)).Count("n"))
		})
		first := event{ID: "tea", Ref: "tea", Kind: "order", At: w.at(-3 * hour)}
		w.start(kolk.Config{}, declare)
		w.verb(0, declare, "pause --execute")
		w.send(other, first)
		w.produce(tombstone(other, "tea"))
		w.send(in, event{ID: "tea", At: w.at(-hour)}, event{ID: "tea", Kind: "order", At: w.at(-2 * hour)})
		w.verb(0, declare, "pause --at in/0@2,other/0@1 --wait 1m --execute")
		w.verb(0, declare, "resume --execute")
		w.Wait(30 * second)
		w.expect(batchFinals([]event{first}, minute)...)
	})
}

func TestPauseBeforeARecordThatWouldStopTheTask(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		declare := ordered(countByMinute)
		events := []event{{ID: "a", Ref: "tea", At: w.at(-hour)}, {ID: "a", Ref: "tea", At: w.at(-minute)}}
		r := w.start(kolk.Config{}, declare)
		w.verb(0, declare, "pause --execute")
		w.send(in, events...)
		w.produce(&kgo.Record{Topic: "in", Value: []byte("{")})
		w.verb(0, declare, "pause --at in/0@2 --wait 1m --execute")
		w.expect(batchFinals(events[:1], minute)...)
		w.OK(r.Stop())
	})
}

// The cut of the first pause must not stop clocks in the second, or the late record would count.
func TestPauseFindsItsCutAgainAfterNewOffsetsAndARestart(t *testing.T) {
	for name, restarts := range map[string]bool{"same instance": false, "restart": true} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 2, func(w *world) {
				declare := ordered(countByMinute)
				a, b := keyIn("k", 0, 2), keyIn("k", 1, 2)
				tea, late := keyIn("tea", 0, 2), keyIn("late", 1, 2)
				counted := []event{
					{ID: b, Ref: tea, At: w.at(-4 * hour)},
					{ID: b, Ref: tea, At: w.at(-3 * hour)},
					{ID: a, Ref: tea, At: w.at(-hour)},
				}
				r := w.start(kolk.Config{}, declare)
				w.verb(0, declare, "pause --execute")
				w.send(in, counted...)
				w.send(in, event{ID: a, Ref: late, At: w.at(-2 * hour)}, event{ID: b, Ref: tea, At: w.at(-minute)})
				w.verb(0, declare, "pause --at in/0@0,in/1@1 --wait 1m --execute")
				if restarts {
					w.OK(r.Stop())
					w.start(kolk.Config{}, declare)
				}
				w.verb(0, declare, "pause --at in/0@2,in/1@2 --wait 1m --execute")
				w.verb(0, declare, "resume --execute")
				w.Wait(30 * second)
				w.expect(batchFinals(counted, minute)...)
			})
		})
	}
}

// The orders pass the cut before their task hears of the pause. If the prices stopped there, the
// pause would drain the repartition topic with an old price.
func TestPauseAtACutThatIsPassedMeanwhileKeepsTheOrder(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		want := w.trade(nil, 200, 50*ms)
		r := w.start(kolk.Config{Workers: 2}, ordered(func(b *topology.Builder) {
			b.Stream(in).Peek(func(string, event) { <-time.After(30 * ms) })
			pricedOrders(b)
		}))
		err := r.App.PauseAt(w.T.Context(), "test", map[string]map[int32]int64{in.Name(): {0: 20}, rows.Name(): {0: 20}})
		if err == nil || !strings.Contains(err.Error(), "is paused there until resume") {
			t.Errorf("PauseAt returned %v", err)
		}
		w.Wait(30 * second)
		if n := len(w.lines()); n <= 20 || n == len(want) {
			t.Errorf("%d of %d orders are joined in the pause", n, len(want))
		}
		w.OK(r.App.Resume(w.T.Context()))
		w.Wait(30 * second)
		w.expect(want...)
	})
}

// The command names only an idle topic. The ends of the others are passed before the tasks hear.
func TestPauseAtOffsetsLooksUpEndsAgainThatArePassedMeanwhile(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		r := w.start(kolk.Config{Workers: 2}, ordered(func(b *topology.Builder) {
			b.Stream(other).Peek(func(string, event) {})
			pricedOrders(b)
		}))
		paused := make(chan error, 1)
		at := map[string]map[int32]int64{other.Name(): {0: 0}}
		go func() { paused <- r.App.PauseAt(w.T.Context(), "test", at) }()
		want := w.trade(nil, 500, 7*ms)
		w.OK(<-paused)
		w.OK(r.App.Resume(w.T.Context()))
		w.Wait(30 * second)
		w.expect(want...)
	})
}

func TestPauseAtOffsetsIsStoredIfItsContextEndsWhileTheTasksStop(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		r := w.start(kolk.Config{}, ordered(func(b *topology.Builder) {
			b.Stream(other).Peek(func(string, event) { <-time.After(8 * second) })
			pricedOrders(b)
		}))
		w.send(other, event{ID: "slow"})
		w.Wait(second)
		ctx, cancel := context.WithTimeout(w.T.Context(), 4*second)
		defer cancel()
		if r.App.PauseAt(ctx, "test", map[string]map[int32]int64{in.Name(): {0: 1}, rows.Name(): {0: 1}}) == nil {
			t.Error("the pause holds during a slow function")
		}
		w.Wait(30 * second)
		w.expect(w.trade(nil, 3, second)[:1]...)
	})
}
