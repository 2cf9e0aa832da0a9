//go:build scenarios

package onelog

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/testing/commandtest"
	"github.com/kolkstreams/kolk/internal/tools/batch"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

const nightly = "run --until-end --keep-open"

func unpaidOrders(b *topology.Builder) {
	kinds(unpaidByTimer(b.Stream(in), hour, processor.StreamTime))
}

// shop has a time-out, and after repartition topics windows and sessions.
func shop(b *topology.Builder) {
	s := b.Stream(in)
	kinds(unpaidByTimer(s, hour, processor.StreamTime))
	endCounts(s, 6*hour)
	finals(s.GroupBy(byRef).Sessions(window.Sessions(45 * minute)).Count("visits"))
}

// shopWeek is the input of shop for six and a half days, in the order of time. due has each result,
// with an event time at which it must have been sent.
type shopWeek struct {
	events []event
	due    map[string]time.Time
}

// newShopWeek has an order every 20 minutes, in visits of five. Three of four are paid after 50 minutes.
func newShopWeek(began time.Time) shopWeek {
	s := shopWeek{due: make(map[string]time.Time)}
	for visit := range 93 {
		var events []event
		customer := fmt.Sprint("c", visit%3)
		for i := 5 * visit; i < 5*visit+5; i++ {
			id, at := fmt.Sprint("o", i), began.Add(time.Duration(7+20*i)*minute)
			events = append(events, event{ID: id, Ref: customer, Kind: "order", At: at})
			if i%4 == 0 {
				s.due[id+"=unpaid"] = at.Add(hour)
			} else {
				events = append(events, event{ID: id, Ref: customer, Kind: "paid", At: at.Add(50 * minute)})
			}
		}
		start := events[0].At
		s.due[fmt.Sprint(customer, "=", start.Format(clock), " ", len(events))] = start.Add(4 * hour)
		s.events = append(s.events, events...)
	}
	slices.SortFunc(s.events, func(a, b event) int { return a.At.Compare(b.At) })
	counts := make(map[time.Time]int)
	for _, e := range s.events {
		counts[e.At.Truncate(6*hour)]++
	}
	for start, n := range counts {
		s.due[fmt.Sprint("all=", start.Format(clock), " ", n)] = start.Add(6 * hour)
	}
	for p := range 2 { // these make all of the above due, and their own results stay open
		s.events = append(s.events, event{ID: keyIn("last", p, 2), Ref: "last", At: began.Add(6*day + 20*hour)})
	}
	return s
}

// deliver sends the events before a time that are not sent yet, and returns the time of the last.
func (s *shopWeek) deliver(w *world, before time.Time) (newest time.Time) {
	n := 0
	for n < len(s.events) && s.events[n].At.Before(before) {
		newest = s.events[n].At
		n++
	}
	w.send(in, s.events[:n]...)
	s.events = s.events[n:]
	return newest
}

// check fails for a wrong result, and for a missing one that was due before a time.
func (s *shopWeek) check(w *world, newest time.Time) {
	w.T.Helper()
	got := w.lines()
	var want []string
	for line, due := range s.due {
		if due.Before(newest) || slices.Contains(got, line) {
			want = append(want, line)
		}
	}
	if d := differences(got, want); d != "" {
		w.T.Fatalf("with the input up to %v: %s", newest, d)
	}
}

func TestSevenNightlyRunsEqualOneContinuousRun(t *testing.T) {
	for name, declare := range map[string]job{"default": shop, "ordered": ordered(shop)} {
		t.Run(name, func(t *testing.T) {
			var continuous []string
			inWorld(t, 2, func(w *world) {
				week := newShopWeek(w.at(-8 * day))
				w.start(kolk.Config{}, declare)
				newest := week.deliver(w, w.began)
				w.Wait(15 * second)
				week.check(w, newest)
				continuous = w.lines()
			})
			inWorld(t, 2, func(w *world) {
				week := newShopWeek(w.at(-8 * day))
				for night := range 7 { // each run is at 1:00 of the input, which is older than the time-out
					newest := week.deliver(w, w.at(time.Duration(night-7)*day+hour))
					commandtest.Words(w.T, w.verb(0, declare, nightly)).Says("stay open").Lacks("as late")
					week.check(w, newest)
				}
				if d := differences(w.lines(), continuous); d != "" {
					w.T.Error(d)
				}
			})
		})
	}
}

func TestKeepOpenSendsYesterdayWhileTodayAndTheMonthAreOpen(t *testing.T) {
	declare := func(b *topology.Builder) {
		shops := b.Stream(in).GroupByKey()
		finals(shops.Windowed(window.Daily(time.UTC)).Count("days"))
		finals(shops.Windowed(window.Monthly(time.UTC)).Count("months"))
	}
	inBatchWorlds(t, declare, func(w *world, declare job) {
		quiet, busy := keyIn("quiet", 0, 2), keyIn("busy", 1, 2)
		w.until(day + hour)
		w.send(in, event{ID: quiet, At: w.at(12 * hour)}, event{ID: busy, At: w.at(day + 30*minute)})
		commandtest.Words(w.T, w.verb(0, declare, nightly)).Says("stay open")
		w.finishBatch([]string{quiet + "=01T00:00:00 1"})
	})
}

// The payment is in time, but reaches its partition after the first run.
func TestKeepOpenLeavesRecordsTheirTimeToArrive(t *testing.T) {
	for maxIdle, delay := range map[time.Duration]time.Duration{0: 5 * second, 10 * minute: 9 * minute} {
		inBatchWorlds(t, unpaidOrders, func(w *world, declare job) {
			p := batchProcess{mode: batch.KeepOpen, maxIdle: maxIdle}
			paid, never := keyIn("paid", 0, 2), keyIn("never", 0, 2)
			orderedAt := w.at(second - delay - hour)
			w.send(in, event{ID: paid, Kind: "order", At: orderedAt}, event{ID: never, Kind: "order", At: orderedAt},
				event{ID: keyIn("busy", 1, 2)})
			w.finishBatch(nil, w.startBatch(p, declare))
			w.send(in, event{ID: paid, Kind: "paid", At: w.at(-delay)})
			w.until(hour)
			w.finishBatch([]string{never + "=unpaid"}, w.startBatch(p, declare))
		})
	}
}

// The second price reaches Kafka after the first run has begun. The filler makes that run try
// several tails of the orders.
func TestKeepOpenJoinsNoOrderBeforeAPriceThatIsOnItsWay(t *testing.T) {
	declare := ordered(func(b *topology.Builder) { notWrong(b.Stream(in)).JoinTable(table(b), priceText).To(out) })
	filler := func(n int, at time.Time) []event { return slices.Repeat([]event{{ID: "wrong", At: at}}, n) }
	for name, declare := range map[string]job{"direct": declare, "repartitioned": ordered(pricedUnlessWrong)} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 1, func(w *world) {
				p := batchProcess{mode: batch.KeepOpen, maxIdle: 2 * second}
				id := map[string]string{"direct": "tea", "repartitioned": "o"}[name]
				order := func(at time.Time) event { return event{ID: id, Ref: "tea", At: at} }
				w.send(rows, event{ID: "tea", N: 1, At: w.at(-hour)})
				w.send(in, filler(1000, w.at(-minute))...)
				w.send(in, event{ID: "wrong", At: w.at(365 * day)}, order(w.at(-3*second)), order(w.at(-100*ms)))
				w.send(in, filler(1100, w.at(-50*ms))...)
				want := []string{"tea=" + id + " at 1"}
				w.finishBatch(want, w.startBatch(p, declare), w.startBatch(p, declare))
				w.send(rows, event{ID: "tea", N: 2, At: w.at(-500 * ms)})
				w.until(hour)
				w.finishBatch(append(want, "tea="+id+" at 2"), w.startBatch(p, declare))
			})
		})
	}
}

func TestKeepOpenLoadsTheNewestRowsFirst(t *testing.T) {
	declare := ordered(func(b *topology.Builder) {
		b.Stream(in).JoinTable(b.Table("rows", rows.LoadFirst(), few), priceText).To(out)
	})
	inWorld(t, 1, func(w *world) {
		w.send(in, event{ID: "tea", At: w.at(-day)})
		w.send(rows, event{ID: "tea", N: 1})
		w.finishBatch([]string{"tea=tea at 1"}, w.startBatch(batchProcess{mode: batch.KeepOpen, maxIdle: minute}, declare))
	})
}

// The last record closes a window that ends within the 10 s by which quiet tasks stay behind.
func TestKeepOpenSaysHowFarItHasCome(t *testing.T) {
	declare := ordered(func(b *topology.Builder) {
		finals(b.Stream(in).GroupByKey().Windowed(window.Daily(time.UTC).Grace(0)).Count("days"))
	})
	inWorld(t, 1, func(w *world) {
		w.until(5 * second)
		w.send(in, event{ID: "shop", At: w.at(-hour)}, event{ID: "shop", At: w.at(second)}, event{ID: "shop"})
		e := w.env(declare)
		e.Service.Config.MaxIdle = 2 * second
		commandtest.Words(w.T, commandtest.Run(w.T, e, 0, nightly)).
			Says("processed up to 2000-01-01T00:00:03").Says("stay open").Lacks("1999")
		w.finishBatch([]string{"shop=31T00:00:00 1"})
	})
}

// The clicks are live, and the orders are delivered a day late.
func TestKeepOpenLendsNoTimeToAnUnrelatedPipeline(t *testing.T) {
	declare := func(b *topology.Builder) {
		endCounts(b.Stream(other), hour)
		unpaidOrders(b)
	}
	inBatchWorlds(t, declare, func(w *world, declare job) {
		p := batchProcess{mode: batch.KeepOpen}
		w.send(other, event{ID: "click", At: w.at(-minute)})
		w.send(in, event{ID: "never", Kind: "order", At: w.at(-day - 2*hour)},
			event{ID: "paid", Kind: "order", At: w.at(-day)})
		w.finishBatch([]string{"never=unpaid"}, w.startBatch(p, declare))
		w.send(in, event{ID: "paid", Kind: "paid", At: w.at(minute - day)}, event{ID: "later", At: w.at(-hour)})
		w.finishBatch([]string{"never=unpaid"}, w.startBatch(p, declare))
	})
}

func TestBatchThatEndsTheInputRunsAfterOneThatKeepsItOpen(t *testing.T) {
	slow := func(b *topology.Builder) {
		s := b.Stream(in).Peek(func(string, event) { <-time.After(8 * second) })
		kinds(unpaidByTimer(s, hour, processor.StreamTime))
	}
	inWorld(t, 1, func(w *world) {
		w.send(in, event{ID: "o", Kind: "order", At: w.at(-day)})
		first := w.startBatch(batchProcess{mode: batch.KeepOpen}, slow)
		w.Wait(second)
		w.finishBatch([]string{"o=unpaid"}, first, w.startBatch(batchProcess{}, slow))
	})
}

func TestKeepOpenNeedsUntilEndAndExcludesAllowFuture(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		commandtest.Words(w.T, w.verb(verbs.Usage, unpaidOrders, "run --keep-open")).Says("only to --until-end")
		commandtest.Words(w.T, w.verb(verbs.Usage, unpaidOrders, nightly+" --allow-future")).Says("only one")
	})
}

// slowSink acts as a SQL sink of the output that commits one more offset after each pause.
func (w *world) slowSink(ctx context.Context, app *kolk.App, pause time.Duration) {
	sink := report.SinkState{Name: "rows", Topic: "out", Total: 1}
	host.Of(app).Settings().Observer.Sink(func() report.SinkState { return sink })
	for next := int64(1); ; next++ {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
		offsets := kadm.Offsets{"out": {0: {Topic: "out", At: next, LeaderEpoch: -1}}}
		_, _ = w.Admin.CommitOffsets(ctx, sink.Group("app"), offsets) // the test reads them
	}
}

func TestBatchWaitsForItsSinkWhileAWindowIsOpen(t *testing.T) {
	declare := func(b *topology.Builder) {
		finals(b.Stream(in).GroupByKey().Windowed(window.Daily(time.UTC)).Count("days"))
	}
	for name, c := range map[string]struct {
		line      string
		pause     time.Duration
		code      int
		says      string
		isWritten bool
	}{
		"kept open":            {nightly, 65 * second, 0, "stay open", true},
		"refused":              {"run --until-end", 40 * second, 3, "add --keep-open", true},
		"refused, and stalled": {"run --until-end", hour, 3, `SQL sink "rows" lacks results`, false},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 1, func(w *world) {
				w.send(in, event{ID: "shop", At: w.at(-12 * hour)}, event{ID: "shop"})
				ctx, stop := context.WithCancel(w.T.Context())
				defer stop()
				e := w.env(declare)
				e.Setup = func(_ context.Context, app *kolk.App) error {
					go w.slowSink(ctx, app, c.pause)
					return nil
				}
				commandtest.Words(w.T, commandtest.Run(w.T, e, c.code, c.line)).Says(c.says)
				w.finishBatch([]string{"shop=31T00:00:00 1"})
				written, _ := w.Admin.FetchOffsets(ctx, "app-sqlsink-rows") // a sink without a commit has no group
				at, end := written["out"][0].At, w.Fake.PartitionInfo("out", 0).HighWatermark
				if (at >= end) != c.isWritten {
					w.T.Errorf("the sink is at offset %d of %d", at, end)
				}
			})
		})
	}
}
