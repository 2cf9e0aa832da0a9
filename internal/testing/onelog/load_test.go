//go:build scenarios

package onelog

import (
	"fmt"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

func TestRecordFindsARowOfTheSameTime(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.send(rows, event{ID: "ann", At: w.began})
		w.send(in, event{ID: "ann", Kind: "order", At: w.began})
		w.start(kolk.Config{}, func(b *topology.Builder) {
			kinds(b.Stream(in).JoinTable(table(b), func(o, _ event) event { return o }))
		})
		w.Wait(2 * second)
		w.expect("ann=order")
	})
}

// Old orders, and shops that were loaded today. The rows of a later downtime are not loaded first.
func TestTableOfTodayIsLoadedFirst(t *testing.T) {
	untimed := topology.JSONTopic[event]("rows")
	for name, c := range map[string]struct {
		shops                topic
		isOrdered, isRekeyed bool
	}{
		"untimed":                {untimed.LoadFirst(), true, true},
		"untimed, Repartitioned": {untimed.LoadFirst().Repartitioned(), true, true},
		"timed":                  {rows.LoadFirst(), true, true},
		"unordered":              {rows.LoadFirst(), false, false},
	} {
		declare := func(b *topology.Builder) {
			if c.isOrdered {
				apptest.Strict(b)
			}
			orders := b.Stream(in)
			if c.isRekeyed {
				orders = orders.SelectKey(byRef).Repartition("by-shop")
			}
			orders.JoinTable(b.Table("shops", c.shops, few), func(o, s event) string { return o.Kind + s.Kind }).To(out)
		}
		t.Run(name, func(t *testing.T) {
			inWorld(t, 3, func(w *world) {
				w.send(c.shops, event{ID: "dock", Kind: "1"})
				w.send(in, event{ID: "dock", Ref: "dock", Kind: "a", At: w.at(-30 * day)})
				r := w.start(kolk.Config{}, declare)
				w.Wait(2 * second)
				w.OK(r.Stop())
				w.send(in, event{ID: "dock", Ref: "dock", Kind: "b"})
				w.Wait(5 * second)
				w.send(c.shops, event{ID: "dock", Kind: "2"})
				w.start(kolk.Config{}, declare)
				w.Wait(5 * second)
				w.expect("dock=a1", "dock=b1")
			})
		})
	}
}

// The time of the rows must not let the counts of old records expire, nor close their windows.
func TestLoadedRowsMoveNoClockOfTheStream(t *testing.T) {
	for name, hops := range map[string]int{"direct": 0, "one topic": 1, "two topics": 2} {
		declare := func(b *topology.Builder) {
			loaded := b.Stream(rows.LoadFirst())
			for hop := range hops {
				loaded = loaded.Repartition(fmt.Sprint("hop", hop))
			}
			joined := b.Stream(in).JoinTable(loaded.ToTable("customers", few), func(e, _ event) event { return e })
			joined.GroupByKey().Count("n", store.TTL(hour)).MapValues(text).To(out)
		}
		for seed := range uint64(10) {
			top := build(t, []job{declare, ordered(declare)}[seed%2])
			d := topologytest.New(t, top, topologytest.Partitions(3), topologytest.RandomSpeeds(seed))
			var got, want []string
			for i := range 30 {
				id := fmt.Sprint("c", i%6)
				d.Input(rows).Send(id, event{At: d.At(0)})
				d.Input(in).Send(id, event{At: d.At(time.Duration(i)*minute - 30*day)})
				want = append(want, fmt.Sprint(id, "=", 1+i/6))
			}
			d.CatchUp()
			for _, r := range d.Records("out") {
				got = append(got, fmt.Sprintf("%s=%s", r.Key, r.Value))
			}
			if diff := differences(got, want); diff != "" {
				t.Errorf("%s, seed %d: %s", name, seed, diff)
			}
		}
	}
}

func TestLoadThroughATopicIsAwaitedWithoutMaxIdle(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		w.send(rows, event{ID: "ann"})
		w.send(in, event{ID: "ann", Kind: "order", At: w.at(-day)})
		w.start(kolk.Config{MaxIdle: -1}, func(b *topology.Builder) {
			customers := b.Table("customers", rows.LoadFirst().Repartitioned(), few)
			kinds(b.Stream(in).JoinTable(customers, func(o, _ event) event { return o }))
		})
		w.Wait(2 * second)
		w.expect("ann=order")
	})
}
