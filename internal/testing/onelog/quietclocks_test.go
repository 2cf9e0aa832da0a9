//go:build scenarios

package onelog

import (
	"strconv"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

// The tombstone has today's Kafka timestamp, and the readings are a day old.
func TestTombstoneOfARepartitionedStreamMovesNoTime(t *testing.T) {
	top := build(t, func(b *topology.Builder) {
		b.Stream(in.Repartitioned()).GroupByKey().Count("n", store.TTL(hour)).Stream().MapValues(text).To(out)
	})
	d := topologytest.New(t, top, topologytest.Partitions(1))
	d.Input(in).Send("meter", event{At: d.At(-day)})
	d.Input(in).SendNull("gone")
	d.Input(in).Send("meter", event{At: d.At(second - day)})
	counts := d.Output(out)
	counts.Next("meter", "1")
	counts.Next("meter", "2")
}

// The first survey comes before any commit, so it cannot know that a producer is slow.
func TestSlowProducerIsAwaitedFromTheStart(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		var all []event
		for round := range 3 {
			for p, delay := range []time.Duration{0, 0, 3 * second} {
				all = append(all, event{ID: keyIn("gateway", p, 3), Ref: "all", At: time.Now().Add(-delay)})
				w.send(in, all[len(all)-1])
			}
			if round == 0 {
				w.start(kolk.Config{}, ordered(func(b *topology.Builder) {
					readings := b.Stream(in.Repartitioned(topology.Partitions(1)))
					finals(readings.GroupBy(byRef).Windowed(window.Tumbling(second).Grace(0)).Count("counts"))
				}))
			}
			w.Wait(1500 * ms)
		}
		w.send(in, event{ID: "last", Ref: "all", At: w.at(minute)})
		w.Wait(30 * second)
		w.expect(batchFinals(all, second)...)
	})
}

// The task of the first key gets no further record, so nudges move its clocks.
func TestSuppressedUpdateIsSentBeforeItsRowExpires(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		quiet, busy := keyIn("quiet", 0, 2), keyIn("busy", 1, 2)
		w.send(in, event{ID: "a", Ref: quiet, At: w.at(-hour)}, event{ID: "a", Ref: busy, At: w.at(20*second - hour)})
		w.start(kolk.Config{}, ordered(func(b *topology.Builder) {
			counts := b.Stream(in).GroupBy(byRef).Count("n", store.TTL(8*second))
			counts.Suppress("calm", topology.UntilTimeLimit(3*second)).Stream().MapValues(text).To(out)
		}))
		w.Wait(30 * second)
		w.expect(quiet + "=1")
	})
}

// The store of payments has a newer one only if both keys share a partition.
func TestLateRecordFindsNoPartnerThatTheLogHasExpired(t *testing.T) {
	top := build(t, ordered(func(b *topology.Builder) {
		pair := func(order, _ event) string { return order.Kind }
		b.Stream(in).Join("paid", b.Stream(other), window.Within(5*second).Grace(second), pair).To(out)
	}))
	for _, partitions := range []int{1, 2} {
		d := topologytest.New(t, top, topologytest.Partitions(partitions))
		ann, bob := keyIn("ann", 0, 2), keyIn("bob", 1, 2)
		d.Input(other).Send(ann, event{At: d.At(-hour)})
		d.Input(other).Send(bob, event{At: d.At(minute - hour)})
		d.Input(in).Send(ann, event{At: d.At(minute - hour)})
		d.Input(in).Send(ann, event{At: d.At(-hour), Kind: "late"})
		if got := d.Output(out).Take(); len(got) > 0 {
			t.Errorf("%d partitions give %v", partitions, got)
		}
	}
}

// Only the record of the other task closes the window, and it makes no session due.
func TestOpenSessionDelaysNoWindowThatTheLogHasClosed(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		quiet, busy := keyIn("quiet", 0, 2), keyIn("busy", 1, 2)
		first := event{ID: "a", Ref: quiet, At: w.at(-hour)}
		w.send(in, first, event{ID: "a", Ref: quiet, At: w.at(15*second - hour)},
			event{ID: "a", Ref: busy, At: w.at(20*second - hour)})
		w.start(kolk.Config{}, ordered(func(b *topology.Builder) {
			visits := b.Stream(in).GroupBy(byRef).Sessions(window.Sessions(4 * second).Grace(4 * second)).Count("visits")
			lengths := visits.Final().ByKey(func(_ window.Key[string], n int64) int64 { return n })
			finals(lengths.GroupByKey().Windowed(window.Tumbling(10 * second).Grace(0)).Count("n"))
		}))
		w.Wait(30 * second)
		w.expect(batchFinals([]event{first}, 10*second)...)
	})
}

// Only a payment in another partition passes the order's time-out. InOrder gets no payments.
func TestHeldRecordFollowsAllPartitionsOfAJoinDownstream(t *testing.T) {
	for _, partitions := range []int32{1, 2} {
		inWorld(t, partitions, func(w *world) {
			quiet, busy := keyIn("quiet", 0, 2), keyIn("busy", 1, 2)
			w.send(in, event{ID: quiet, At: w.at(-hour)})
			w.send(other, event{ID: busy, At: w.at(minute - hour)})
			w.start(kolk.Config{}, ordered(func(b *topology.Builder) {
				isPaid := func(_ event, payment *event) string { return strconv.FormatBool(payment != nil) }
				orders := b.Stream(in).InOrder("sorted", second)
				orders.LeftJoin("paid", b.Stream(other), window.Within(5*second).Grace(0), isPaid).To(out)
			}))
			w.Wait(30 * second)
			w.expect(quiet + "=false")
		})
	}
}
