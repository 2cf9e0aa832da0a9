//go:build scenarios

package onelog

import (
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

func inOrder(b *topology.Builder) { numbers(b.Stream(in).InOrder("sorted", 30*second)) }

var sorters = map[string]job{
	"input":             strict(inOrder),
	"repartition topic": strict(func(b *topology.Builder) { numbers(rekeyed(b).InOrder("sorted", 30*second)) }),
}

// sendOld sends events of a day ago. Their numbers are their times, in seconds.
func (w *world) sendOld(seconds ...int64) {
	for _, n := range seconds {
		w.send(in, event{ID: "k", Ref: "k", N: n, At: w.at(time.Duration(n)*second - day)})
	}
}

func (w *world) expectInOrder(want ...string) {
	w.T.Helper()
	if got := w.lines(); !slices.Equal(got, want) {
		w.T.Errorf("after %v: got %q, want %q", time.Since(w.began), got, want)
	}
}

func TestInOrderReleasesItsLastRecordsOnceTheyHaveWaited(t *testing.T) {
	for name, declare := range sorters {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 2, func(w *world) {
				w.start(kolk.Config{}, declare)
				w.sendOld(3)
				w.Wait(20 * second) // the import pauses
				w.sendOld(9, 1)
				w.Wait(8 * second)
				w.expectInOrder()
				w.Wait(8 * second)
				w.expectInOrder("k=1", "k=3")
				w.verb(0, declare, "reconcile")
				w.sendOld(7)
				w.Wait(20 * second)
				w.expectInOrder("k=1", "k=3", "k=7", "k=9")
				w.expectNoNotice()
			})
		})
	}
}

func TestReconcileRepeatsAReleaseBehindAnOperatorThatHoldsRecords(t *testing.T) {
	declare := strict(func(b *topology.Builder) {
		own := func(e, _ event) event { return e }
		joined := b.Stream(in).JoinAsOf(history(b), own, topology.WaitFor("waiting", 10*second))
		numbers(joined.InOrder("sorted", 30*second))
	})
	inWorld(t, 1, func(w *world) {
		w.start(kolk.Config{}, declare)
		w.send(rows, event{ID: "k", At: w.at(-day)})
		w.sendOld(2, 1, 14) // the join holds the last one
		w.Wait(minute)
		w.expectInOrder("k=1", "k=2")
		w.verb(0, declare, "reconcile")
	})
}

func TestInOrderReleasesNothingAheadOfUnreadRecords(t *testing.T) {
	for shape, declare := range sorters {
		for name, interrupt := range map[string]func(w *world) (end func()){
			"pause": func(w *world) func() {
				w.OK(w.last.App.Pause(w.T.Context(), "test"))
				return func() { w.OK(w.last.App.Resume(w.T.Context())) }
			},
			"downtime": func(w *world) func() {
				w.OK(w.last.Stop())
				return func() { w.start(kolk.Config{}, declare) }
			},
			"outage": func(w *world) func() { w.last.Cable.Unplug(); return w.last.Cable.Plug },
		} {
			t.Run(shape+", "+name, func(t *testing.T) {
				inWorld(t, 2, func(w *world) {
					w.start(kolk.Config{}, declare)
					w.sendOld(3)
					w.Wait(5 * second)
					end := interrupt(w)
					w.sendOld(2)
					w.Wait(40 * second)
					w.sendOld(1)
					end()
					w.Wait(minute)
					w.expectInOrder("k=1", "k=2", "k=3")
				})
			})
		}
	}
}

func TestReleaseOfInOrderClosesNoWindowAndEndsNoTimeOut(t *testing.T) {
	d := topologytest.New(t, build(t, strict(func(b *topology.Builder) {
		s := b.Stream(in).InOrder("sorted", hour)
		numbers(s)
		finals(s.GroupByKey().Windowed(window.Tumbling(second).Grace(0)).Count("n"))
		kinds(unpaidBySequence(s, second))
	})))
	results := d.Output(out)
	d.Input(in).Send("k", event{Kind: "order", N: 1, At: d.At(0)})
	d.Advance(hour - second)
	results.None()
	d.Advance(second)
	results.Next("k", "1")
	d.Advance(day)
	results.None()
}

func TestInOrderOfAnUnorderedTopologyWaitsForALaterRecord(t *testing.T) {
	d := topologytest.New(t, build(t, inOrder))
	d.Input(in).Send("k", event{At: d.At(0)})
	d.Advance(day)
	d.Output(out).None()
}
