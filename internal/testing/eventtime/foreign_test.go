//go:build scenarios

package eventtime

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

// endedOrders counts the orders that lose their customer. The value of an order begins with the key
// of its customer. The window is in the task of the join, or behind a topic.
func endedOrders(isRemote bool) func(*topology.Builder) {
	return func(b *topology.Builder) {
		ended := b.Table("orders", in, many).JoinForeign("fk", b.Table("customers", other, many),
			func(_, v string) (string, bool) { return v[:1], true }, func(v, _ string) string { return v }).
			Changes(func(_ string, c topology.Change[string]) string {
				if c.Old != nil && c.New == nil {
					return "ended"
				}
				return "other"
			})
		grouped := ended.GroupByKey()
		if isRemote {
			grouped = ended.GroupBy(byKey)
		}
		show(grouped.Windowed(tenSeconds).Aggregate("n", serde.Int64(), func(_, v string, n int64) int64 {
			if v == "ended" {
				n++
			}
			return n
		}).Final())
	}
}

// orderAndCustomer returns the records before a race, and those of the race: the customer is
// deleted, and the order moves to an unknown one. So the null is stale, and the join subscribes
// again. The records of an hour later close the window.
func orderAndCustomer() (before, race []*kgo.Record) {
	deleted := record("other", "x", "", past.Add(time.Minute))
	deleted.Value = nil
	before = []*kgo.Record{record("other", "x", "ada", past), record("other", "y", "bob", past),
		record("in", "a", "x1", past)}
	return before, []*kgo.Record{deleted, record("in", "a", "z2", past.Add(time.Minute)),
		record("other", "y", "bob", past.Add(time.Hour)), record("in", "b", "y1", past.Add(time.Hour))}
}

func TestAnswerToASecondSubscriptionIsNotLate(t *testing.T) {
	for _, isRemote := range []bool{false, true} {
		for _, guarantee := range []kolk.Guarantee{kolk.ExactlyOnce, kolk.AtLeastOnce} {
			inWorld(t, 1, func(w world) {
				before, race := orderAndCustomer()
				c := w.Config("app")
				c.Guarantee = guarantee
				w.SendAtOnce(before...)
				r := w.Start(builder(endedOrders(isRemote)), c).Ready()
				w.Wait(5 * time.Second)
				w.SendAtOnce(race...)
				w.wantTotal(r, 5*time.Minute, 1)
				if got := dropped(r); got["stale"] != 1 || got["late"] > 0 {
					w.T.Errorf("dropped %v, want only one stale answer", got)
				}
			})
		}
	}
}

func TestAnswerToASecondSubscriptionIsNotLateAtAnySpeed(t *testing.T) {
	for _, isRemote := range []bool{false, true} {
		top := build(t, endedOrders(isRemote))
		for seed := range uint64(30) {
			d := topologytest.New(t, top, topologytest.Partitions(1+int(seed%2)), topologytest.RandomSpeeds(seed))
			before, race := orderAndCustomer()
			feed(d, before...)
			d.Input(other).SendNullAt(race[0].Timestamp, "x")
			feed(d, race[1:]...)
			d.Advance(time.Minute)
			if got := total(d.Output(out).Map()); got != 1 {
				t.Errorf("seed %d, behind a topic %v: %d orders have ended, want 1", seed, isRemote, got)
			}
		}
	}
}
