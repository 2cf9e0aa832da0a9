//go:build scenarios

package onelog

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/instance"
	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
	"github.com/twmb/franz-go/pkg/kgo"
)

func unpaidBehindAFilter(b *topology.Builder) {
	kinds(unpaidByJoin(b.Stream(in).FilterValues(is("order")), b.Stream(other), 2*minute))
}

func minutesByRef(s stream) {
	finals(s.GroupBy(byRef).Windowed(window.Tumbling(minute)).Count("counts"))
}

// Undisturbed, the result comes after about two minutes. Each restart may lose 10 s.
func TestIdleTimeGoesOn(t *testing.T) {
	c := kolk.Config{CloseIdle: 10 * second, MaxAhead: minute}
	for route, declare := range map[string]job{
		"direct": unpaidBehindAFilter,
		"behind a topic": func(b *topology.Builder) {
			kinds(unpaidBySequence(b.Stream(in).Repartition("all"), 2*minute))
		},
	} {
		for name, x := range map[string]struct {
			every   time.Duration
			disturb func(w *world)
		}{
			"restarts":        {55 * second, func(w *world) { w.OK(w.last.Stop()); w.start(c, declare) }},
			"dropped records": {2 * second, func(w *world) { w.send(in, event{ID: "x", At: w.at(400 * day)}) }},
			"old records":     {2 * second, func(w *world) { w.send(in, event{ID: "x", At: w.at(-hour)}) }},
		} {
			t.Run(route+", "+name, func(t *testing.T) {
				inWorld(t, 1, func(w *world) {
					w.start(c, declare)
					w.send(in, event{ID: "o", Kind: "order"})
					disturbFor := func(d time.Duration) {
						for range d / x.every {
							w.Wait(x.every)
							x.disturb(w)
						}
					}
					disturbFor(110 * second)
					w.expect()
					disturbFor(55 * second)
					w.expect("o=unpaid")
				})
			})
		}
	}
}

// Event times may be as coarse as a date.
func TestRecordsOfTheSameTimeAreNoIdleTime(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.start(kolk.Config{CloseIdle: 10 * second}, func(b *topology.Builder) { minutesByRef(b.Stream(in)) })
		var all []event
		for range 10 {
			all = append(all, event{ID: "k", Ref: "all", At: w.at(-hour - second)})
			w.send(in, all[0])
			w.Wait(3 * second)
		}
		w.Wait(15 * second)
		w.expect(batchFinals(all, minute)...)
	})
}

// Each partition is in order, and gets two records a second. Those of one take 3 s to arrive.
func TestBusyPartitionIsNotIdle(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		w.start(kolk.Config{}, func(b *topology.Builder) {
			finals(b.Stream(in).GroupBy(byRef).Windowed(window.Tumbling(10 * second)).Count("counts"))
		})
		w.until(25 * second)
		var all []event
		for range 40 {
			for p, delay := range []time.Duration{0, 0, 3 * second} {
				all = append(all, event{ID: keyIn("gateway", p, 3), Ref: "all", At: time.Now().Add(-delay)})
				w.send(in, all[len(all)-1])
			}
			w.Wait(500 * ms)
		}
		w.Wait(20 * second)
		w.send(in, event{ID: "last", Ref: "all"})
		w.Wait(30 * second)
		w.expect(batchFinals(all, 10*second)...)
	})
}

// All readings arrive ten minutes after their time. The tombstone is in another partition.
func TestTombstoneDoesNotMoveTheTimeOfATopicWithTimedBy(t *testing.T) {
	for name, declare := range map[string]job{
		"stream": func(b *topology.Builder) { minutesByRef(b.Stream(in)) },
		"table":  func(b *topology.Builder) { minutesByRef(b.Table("meters", in, few).Stream()) },
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 3, func(w *world) {
				c := kolk.Config{MaxAhead: minute}
				w.start(c, declare)
				w.produce(tombstone(in, keyIn("gone", 2, 3)))
				w.Wait(second)
				w.OK(w.last.Stop())
				w.start(c, declare)
				var all []event
				for i := range 6 {
					all = append(all, event{ID: keyIn("meter", i%3, 3), Ref: "all", At: time.Now().Add(-10 * minute)})
					w.send(in, all[i])
					w.Wait(15 * second)
				}
				w.send(in, event{ID: keyIn("meter", 0, 3), Ref: "all"})
				w.Wait(15 * second)
				w.expect(batchFinals(all, minute)...)
			})
		})
	}
}

// A filter is no substitute for Config.MaxAhead. The TTL and the window take the wrong time.
func TestFilterKeepsTheFutureFromAJoinBesideATTL(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.start(kolk.Config{CloseIdle: minute}, func(b *topology.Builder) {
			all := b.Stream(in)
			all.GroupByKey().Windowed(window.Tumbling(minute)).Count("beside")
			orders := all.FilterValues(func(e event) bool { return time.Until(e.At) < minute })
			orders.ToTable("orders", store.TTL(30*day))
			kinds(unpaidByJoin(orders, b.Stream(other), 30*minute))
		})
		w.send(in, event{ID: "wrong", At: w.at(400 * day)}, event{ID: "o"})
		w.Wait(20 * second)
		w.send(other, event{ID: "o"})
		w.Wait(20 * second)
		w.expect()
	})
}

func TestRecordOfTheFutureClosesNoWindowOfAnotherTask(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		w.start(kolk.Config{}, func(b *topology.Builder) { minutesByRef(b.Stream(in)) })
		var all []event
		for i := range 6 {
			all = append(all, event{ID: fmt.Sprint(i), Ref: keyIn("shop", 0, 3), At: time.Now()})
			w.send(in, all[i])
			if i == 0 {
				w.send(in, event{ID: "wrong", Ref: keyIn("shop", 1, 3), At: w.at(400 * day)})
			}
			w.Wait(15 * second)
		}
		w.Wait(2 * minute)
		w.expect(batchFinals(all, minute)...)
	})
}

func TestOrderedNudgesALoneOperatorByAnotherPartition(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		w.start(kolk.Config{}, ordered(unpaidBehindAFilter))
		order := keyIn("o", 0, 2)
		w.send(in, event{ID: order, Kind: "order", At: w.at(-hour)}, event{ID: keyIn("v", 1, 2), At: w.at(-minute)})
		w.Wait(15 * second)
		w.expect(order + "=unpaid")
	})
}

// A gateway uploads its records for longer than the rest of their grace.
func TestOldRecordsWithinTheGraceAreNoIdleTime(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.start(kolk.Config{CloseIdle: 10 * second}, func(b *topology.Builder) {
			finals(b.Stream(in).GroupBy(byRef).Windowed(window.Tumbling(minute).Grace(20 * second)).Count("counts"))
		})
		w.send(in, event{ID: "k", Ref: "all", At: w.at(0)})
		var old []event
		for range 12 {
			old = append(old, event{ID: "gateway", Ref: "all", At: w.at(-50 * second)})
			w.send(in, old[0])
			w.Wait(3 * second)
		}
		w.Wait(25 * second)
		w.expect(batchFinals(old, minute)...)
	})
}

// Both partitions have times close to the wall clock, as those of slow producers do.
func TestDevPrintsTheWindowsOfLinesOfThePresent(t *testing.T) {
	var lines, printed bytes.Buffer
	for p := range 2 {
		at := time.Now().Add(time.Duration(p) * 9 * second).Format(time.RFC3339Nano)
		fmt.Fprintf(&lines, `{"key": %q, "value": {"Ref": "closed-window", "At": %q}}`+"\n", keyIn("k", p, 2), at)
	}
	e := &verbs.Env{Service: verbs.Service{Config: kolk.Config{Application: "app"},
		Topology: func(*registry.Registry) (*topology.Topology, error) {
			return builder(func(b *topology.Builder) {
				finals(b.Stream(in).GroupBy(byRef).Windowed(window.Tumbling(second).Grace(7 * second)).Count("counts"))
			}).Build()
		}}}
	root := e.Root("app")
	root.SetIn(&lines)
	root.SetOut(&printed)
	root.SetErr(t.Output())
	code := e.Execute(t.Context(), root, []string{"dev", "--partitions", "2"})
	if code != 0 || strings.Count(printed.String(), "closed-window") != 1 {
		t.Errorf("exits with %d, and prints %q", code, &printed)
	}
}

// With its delay, the first partition keeps the window open for 8 s.
func TestSettingOfDevTurnsDelaysOff(t *testing.T) {
	for ignoresDelays, want := range map[bool]int{false: 0, true: 1} {
		inWorld(t, 2, func(w *world) {
			c := w.Config("app")
			c.Kafka = []kgo.Opt{kgo.Dialer(w.Net.DialContext)}
			app, err := kolk.New(build(w.T, func(b *topology.Builder) { endCounts(b.Stream(in), 8*second) }), c)
			w.OK(err)
			settings := host.Of(app).Settings()
			settings.IgnoresDelays = ignoresDelays
			host.Of(app).Settings = func() instance.Config { return settings }
			w.send(in, event{ID: keyIn("k", 0, 2)}, event{ID: keyIn("k", 1, 2), At: w.at(9 * second)})
			ctx, stop := context.WithTimeout(w.T.Context(), 5*second)
			defer stop()
			w.OK(app.Run(ctx))
			if got := w.lines(); len(got) != want {
				w.T.Errorf("IgnoresDelays is %v: got %q", ignoresDelays, got)
			}
		})
	}
}
