//go:build scenarios

package onelog

import (
	"fmt"
	"testing"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/topology"
)

// The recipe of docs/recipes.md. A record of the same partition is a minute past the deadline.
func TestTimeOutBehindInOrderNeedsOnlyOneLaterRecord(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.start(kolk.Config{}, func(b *topology.Builder) {
			kinds(unpaidBySequence(b.Stream(in).InOrder("sorted", 5*second), 20*second))
		})
		w.send(in, event{ID: "o1", Kind: "order"})
		w.Wait(80 * second)
		w.send(in, event{ID: "o2", Kind: "order"})
		w.Wait(15 * second)
		w.expect("o1=unpaid")
	})
}

// Behind a filter, the time of other records says nothing about the payment.
func TestInOrderPassesTimeOn(t *testing.T) {
	for name, c := range map[string]struct {
		between func(stream) stream
		want    []string
	}{
		"Peek":   {func(s stream) stream { return s.Peek(func(string, event) {}) }, []string{"k=unpaid"}},
		"Filter": {func(s stream) stream { return s.FilterValues(is("order")) }, nil},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 1, func(w *world) {
				w.start(kolk.Config{}, func(b *topology.Builder) {
					kinds(unpaidBySequence(c.between(b.Stream(in).InOrder("sorted", minute)), 10*minute))
				})
				w.send(in, event{ID: "k", Kind: "order"}, event{ID: "other", Kind: "view", At: w.at(10 * hour)})
				w.Wait(15 * second)
				w.expect(c.want...)
			})
		})
	}
}

// Records release the first orders together with their payments, and CloseIdle the last ones.
func TestTimerFiresBetweenTheRecordsThatInOrderReleases(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		w.start(kolk.Config{CloseIdle: 30 * second}, func(b *topology.Builder) {
			kinds(unpaidByTimer(b.Stream(in).InOrder("sorted", 15*second), 10*second, processor.StreamTime))
		})
		var late []string
		for i := range 12 {
			id := fmt.Sprint("o", i)
			w.send(in, event{ID: id, Kind: "order"})
			w.Wait(2 * second)
			if i%2 == 1 {
				w.Wait(12 * second)
				late = append(late, id+"=unpaid")
			}
			w.send(in, event{ID: id, Kind: "paid"})
			w.Wait(second)
		}
		w.Wait(70 * second)
		w.expect(late...)
	})
}

// No record follows, so the wall clock releases both updates, and the watermark stays before them.
func TestThrottleSendsARowBetweenTheRecordsThatInOrderReleases(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.send(in, event{ID: "tea", N: 1, At: w.at(-20 * second)}, event{ID: "tea", N: 2, At: w.at(-10 * second)})
		w.start(kolk.Config{}, strict(func(b *topology.Builder) {
			seldom := b.Stream(in).InOrder("sorted", 15*second).ToTable("last", few).Throttle("seldom", 10*second)
			both := func(sent, found event) event { return event{N: 10*sent.N + found.N} }
			numbers(seldom.Join(seldom.MapValues(func(e event) event { return e }), both).Stream())
		}))
		w.Wait(minute)
		w.send(in, event{ID: "ham"})
		w.Wait(minute)
		w.expect("tea=11", "tea=11", "tea=22", "tea=22") // one for each side of the join
	})
}

// One payment is in time, and is on the broker when the application comes back.
func TestWallTimerWaitsForTheRecordsOfTheDowntime(t *testing.T) {
	for name, route := range map[string]func(stream) stream{
		"direct":     func(s stream) stream { return s },
		"two topics": func(s stream) stream { return s.Repartition("first").Repartition("second") },
	} {
		for _, isCutOff := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", cut off: ", isCutOff), func(t *testing.T) {
				inWorld(t, 2, func(w *world) {
					declare := func(b *topology.Builder) {
						kinds(unpaidByTimer(route(b.Stream(in)), 20*second, processor.WallTime))
					}
					r := w.start(kolk.Config{}, declare)
					w.send(in, event{ID: "o", Kind: "order"}, event{ID: "never", Kind: "order"})
					w.Wait(5 * second)
					if isCutOff {
						r.Cable.Unplug()
					} else {
						w.OK(r.Stop())
					}
					w.send(in, event{ID: "o", Kind: "paid"})
					w.Wait(minute)
					w.start(kolk.Config{}, declare)
					w.Wait(5 * second)
					w.expect("never=unpaid")
				})
			})
		}
	}
}

// The task has no timer when it starts. The order sets one that is overdue at once.
func TestWallTimerThatTheBacklogSetsWaitsForTheRest(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.send(in, event{ID: "o", Kind: "order"}, event{ID: "never", Kind: "order"})
		w.send(other, event{ID: "o", Kind: "paid"})
		w.Wait(minute)
		w.start(kolk.Config{}, func(b *topology.Builder) {
			payments := b.Stream(other).Repartition("first").Repartition("second")
			kinds(unpaidByTimer(b.Stream(in).Merge(payments), 20*second, processor.WallTime))
		})
		w.Wait(5 * second)
		w.expect("never=unpaid")
	})
}
