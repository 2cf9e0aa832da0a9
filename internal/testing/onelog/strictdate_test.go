//go:build scenarios

package onelog

import (
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

// salesWithAWrongDate has a sale of ann every ten seconds. After the fifth, bob's clock is four
// minutes ahead. It returns the results of byMinute.
func (w *world) salesWithAWrongDate(from time.Duration) (want []string) {
	for i := range 26 {
		w.until(from + time.Duration(i)*10*second)
		if w.send(in, event{ID: "ann", Ref: "ann"}); i == 4 {
			w.send(in, event{ID: "bob", Ref: "bob", At: time.Now().Add(4 * minute)})
		}
		if i%6 == 5 && i < 18 {
			want = append(want, "ann="+time.Now().UTC().Truncate(minute).Format(clock)+" 6")
		}
	}
	w.Wait(2 * minute) // the wrong date has passed
	return want
}

var byMinute = strict(countsIn(window.Tumbling(minute)))

func TestWrongDateIsDroppedInEveryKindOfRun(t *testing.T) {
	for name, run := range map[string]func(w *world) []string{
		"live": func(w *world) []string {
			w.start(kolk.Config{}, byMinute)
			return w.salesWithAWrongDate(0)
		},
		"first run": func(w *world) []string {
			want := w.salesWithAWrongDate(0)
			w.start(kolk.Config{}, byMinute)
			w.Wait(5 * second)
			w.expectAlert("reason ahead", "from in,")
			return want
		},
		"downtime": func(w *world) []string {
			w.OK(w.start(kolk.Config{}, byMinute).Stop())
			want := w.salesWithAWrongDate(minute)
			w.start(kolk.Config{}, byMinute)
			return want
		},
		"nightly job": func(w *world) []string {
			want := w.salesWithAWrongDate(0)
			w.verb(3, byMinute, nightly) // it has dropped a record
			w.start(kolk.Config{}, byMinute)
			return want
		},
		"restore": func(w *world) []string {
			w.send(in, event{ID: "cy"})
			app := w.start(kolk.Config{}, byMinute)
			w.Wait(5 * second)
			saved := w.saveTo(byMinute)
			want := append(w.salesWithAWrongDate(minute), "cy="+w.began.Format(clock)+" 1")
			w.OK(app.Stop())
			w.verb(0, byMinute, "savepoint restore --replace --execute", saved)
			w.start(kolk.Config{}, byMinute)
			return slices.Concat(want, want)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 1, func(w *world) {
				want := run(w)
				w.Wait(20 * second)
				w.expect(want...)
			})
		})
	}
}

func TestBackfillAndReconcileAgreeWithAWrongDate(t *testing.T) {
	totals := func(factor int64) job {
		return strict(func(b *topology.Builder) {
			weighed := b.Stream(in).MapValues(func(e event) event { return event{N: factor} })
			numbers(weighed.GroupByKey().Reduce("totals", few, func(a, b event) event { return event{N: a.N + b.N} }).Stream())
		})
	}
	// Nothing shows a replay that the date of the last record was wrong.
	for name, after := range map[string]int{"between others": 1, "last of its partition": 0} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 1, func(w *world) {
				app := w.start(kolk.Config{}, totals(1))
				w.send(in, event{ID: "ann"})
				w.Wait(second)
				w.send(in, event{ID: "ann", At: w.at(90 * second)})
				w.Wait(second)
				for range after {
					w.send(in, event{ID: "ann"})
				}
				w.until(3 * minute)
				if after == 0 {
					w.verb(verbs.CannotTell, totals(1), "reconcile --store totals")
					w.verb(verbs.Negative, totals(1), "backfill totals --no-save --execute")
					return
				}
				w.verb(0, totals(1), "reconcile --store totals")
				w.OK(app.Stop())
				w.start(kolk.Config{}, totals(10))
				w.verb(0, totals(10), "backfill totals --no-save --execute")
				w.Wait(5 * second)
				if got, want := w.lines(), "ann=20"; got[len(got)-1] != want {
					w.T.Errorf("the results are %q, want %s at the end", got, want)
				}
			})
		})
	}
}

func TestWrongDateOfARowHoldsNoOtherRowBack(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.produce(written(rows, event{ID: "jam", At: w.at(-10 * minute)}, w.at(-hour)))
		want := w.pastTrade(atOnce)
		w.start(kolk.Config{}, strict(pricedOrders))
		w.Wait(5 * second)
		w.expect(want...)
		w.expectAlert("reason ahead", "from rows,")
	})
}

// All times are in minutes since yesterday. RandomSpeeds ends the fetches at any record.
func TestNeighboursDecideWhetherADateIsWrong(t *testing.T) {
	type times struct{ timestamp, at time.Duration }
	repeated := func(n int, f func(i time.Duration) times) (all []times) {
		for i := range time.Duration(n) {
			all = append(all, f(i))
		}
		return all
	}
	right := func(at time.Duration) []times { return []times{{at, at}} }
	top := build(t, strict(func(b *topology.Builder) { numbers(b.Stream(in, topology.OnDrop(topology.Skip))) }))
	for name, c := range map[string]struct {
		log     []times
		dropped int
	}{
		"between two":         {slices.Concat(right(0), []times{{1, 60}}, right(2)), 1},
		"the first":           {slices.Concat([]times{{1, 60}}, right(2)), 1},
		"the last":            {slices.Concat(right(0), []times{{1, 60}}), 0},
		"a quiet partition":   {slices.Concat(right(0), []times{{1, 60}}, right(90)), 0},
		"an upload":           {slices.Concat(right(0), repeated(32, func(i time.Duration) times { return times{1, 60 + i} }), right(2)), 32},
		"scheduled times":     {[]times{{0, 0}, {10, 17}, {20, 29}, {30, 42}, {40, 60}, {50, 71}}, 0},
		"within MaxAhead":     {slices.Concat(right(0), []times{{1, 2}}, right(1)), 0},
		"constant timestamps": {slices.Concat(repeated(9, func(i time.Duration) times { return times{0, 5 * i} }), right(50)), 0},
		"local time for UTC":  {repeated(9, func(i time.Duration) times { return times{100 * i, 100*i + 480} }), 0},
		"the hour":            {repeated(40, func(i time.Duration) times { return times{i / 12 * 60, 5 * i} }), 0},
		"one producer's zone": {slices.Concat(right(480), []times{{3, 483}}, right(481)), 0},
	} {
		for seed := range uint64(4) {
			d := topologytest.New(t, top, topologytest.MaxAhead(minute), topologytest.RandomSpeeds(seed))
			for _, r := range c.log {
				d.Input(in).SendAt(d.At(r.timestamp*minute-day), "k", event{At: d.At(r.at*minute - day)})
			}
			d.CatchUp()
			if dropped := len(c.log) - len(d.Output(out).Take()); dropped != c.dropped {
				t.Errorf("%s, seed %d: %d records are dropped, want %d", name, seed, dropped, c.dropped)
			}
		}
	}
}

// The timestamps are scheduled times. Only the first flight is punctual.
func TestLiveRecordsWithEarlyTimestampsAreKept(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.start(kolk.Config{}, strict(expiringCounts))
		for i, delay := range []time.Duration{0, 70 * second, 80 * second} {
			scheduled := w.at(time.Duration(i) * 10 * second)
			w.Wait(time.Until(scheduled.Add(delay)))
			w.produce(written(in, event{ID: "k", N: int64(i), At: time.Now()}, scheduled))
		}
		w.Wait(5 * second)
		w.expectNoNotice()
		w.expect("k=1", "k=2", "k=3")
	})
}

// A restart brings the date within MaxAhead of the wall clock.
func TestWrongDateAtTheEndIsDroppedBeforeItsTime(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.send(in, event{ID: "right"})
		w.Wait(second)
		w.send(in, event{ID: "wrong", At: w.at(70 * second)})
		w.Wait(30 * second)
		w.start(kolk.Config{}, strict(expiringCounts))
		w.Wait(5 * second)
		w.expectAlert("reason ahead")
		w.expect("right=1")
	})
}

// While the wrong date waits for its turn, the join holds nothing, so only the input limits the
// clock of the windows.
func TestWrongDateThatWaitsForItsTurnClosesNoWindow(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.send(rows, event{ID: "known"})
		w.send(in, event{ID: "known"})
		w.start(kolk.Config{}, strict(func(b *topology.Builder) {
			prices := b.Table("prices", rows.InLogOrder(), few)
			joined := b.Stream(in.InLogOrder()).LeftJoinTableWithin("joined", prices, 20*second, endLeft)
			finals(joined.GroupByKey().Windowed(window.Tumbling(10 * second).Grace(2 * second)).Count("n"))
		}))
		w.until(31 * second)
		w.send(in, event{ID: "known"})
		w.Wait(second) // when the next record is decoded, it is within MaxAhead of the wall clock
		w.send(in, event{ID: "wrong", At: time.Now().Add(minute + 500*ms)})
		w.until(41 * second)
		w.send(in, event{ID: "unknown"})
		for _, at := range []time.Duration{55 * second, 2 * minute} {
			w.until(at)
			w.send(in, event{ID: "known"})
		}
		w.Wait(minute)
		w.expect("known=01T00:00:00 1", "known=01T00:00:30 1", "unknown=01T00:00:40 1", "known=01T00:00:50 1")
	})
}
