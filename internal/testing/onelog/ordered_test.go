//go:build scenarios

package onelog

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/order"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

func pricedOrders(b *topology.Builder) {
	rekeyed(b).JoinTable(table(b), func(o, p event) string { return fmt.Sprint(o.ID, " at ", p.N) }).To(out)
}

// trade sends n prices, and an order after each. It appends the results of pricedOrders to want.
func (w *world) trade(want []string, n int, gap time.Duration) []string {
	for range n {
		i := int64(len(want))
		w.send(rows, event{ID: "tea", N: i})
		w.Wait(gap)
		w.send(in, event{ID: fmt.Sprint("o", i), Ref: "tea"})
		w.Wait(gap)
		want = append(want, fmt.Sprint("tea=o", i, " at ", i))
	}
	return want
}

func TestOrderedIsSwitchedOnAndOffOverState(t *testing.T) {
	order.LimitMemory(1)
	defer order.LimitMemory(0)
	inWorld(t, 3, func(w *world) {
		r := w.start(kolk.Config{}, pricedOrders)
		want := w.trade(nil, 3, second)
		w.OK(r.Stop())
		want = w.trade(want, 20, second)
		r = w.start(kolk.Config{Workers: 2}, ordered(pricedOrders))
		want = w.trade(want, 50, 7*ms)
		r.Cable.Unplug()
		want = w.trade(want, 50, 7*ms)
		r = w.start(kolk.Config{Workers: 2}, ordered(pricedOrders))
		w.Wait(30 * second)
		w.OK(r.Stop())
		w.start(kolk.Config{}, pricedOrders)
		w.expect(w.trade(want, 3, second)...)
		for _, r := range w.Read("out") {
			if len(r.Headers) > 0 {
				t.Fatalf("a result has the headers %v", r.Headers)
			}
		}
	})
}

// One partition is read slowly. A pause must drain the repartition topic, and change no result.
func TestPauseInABacklogKeepsTheOrder(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		want := w.trade(nil, 300, 50*ms)
		var read atomic.Int64
		r := w.start(kolk.Config{Workers: 6}, ordered(func(b *topology.Builder) {
			b.Stream(in).Peek(func(id string, _ event) {
				read.Add(1)
				<-time.After([]time.Duration{100 * ms, 70 * ms, 50 * ms}[graph.Partition([]byte(id), 3)])
			})
			pricedOrders(b)
		}))
		w.OK(r.App.Pause(w.T.Context(), "test"))
		if n := len(w.lines()); n != int(read.Load()) || n == 0 || n == len(want) {
			t.Errorf("at the pause, %d of %d orders are read, and %d joined", read.Load(), len(want), n)
		}
		w.OK(r.App.Resume(w.T.Context()))
		w.Wait(30 * second)
		w.expect(want...)
	})
}

// Sorted records wait for the commits of their writer, which at-least-once makes every 30 s.
func TestOrderedRecordsOfOneWriterComeSoonAtLeastOnce(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.start(kolk.Config{Guarantee: kolk.AtLeastOnce}, ordered(func(b *topology.Builder) { kinds(rekeyed(b)) }))
		w.Wait(2 * second)
		w.send(in, event{ID: "a", Ref: "k", Kind: "first"})
		w.Wait(4 * second)
		w.expect("k=first")
	})
}

func TestMaxIdleWaitsForAnImportIntoOtherPartitions(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		w.start(kolk.Config{MaxIdle: 5 * second}, ordered(func(b *topology.Builder) { kinds(rekeyed(b)) }))
		w.Wait(20 * second)
		w.send(in, event{ID: keyIn("a", 0, 2), Ref: "k", Kind: "second", At: w.at(-hour)})
		w.Wait(3 * second)
		w.send(in, event{ID: keyIn("a", 1, 2), Ref: "k", Kind: "first", At: w.at(-day)})
		w.Wait(7 * second)
		if got := w.lines(); !slices.Equal(got, []string{"k=first", "k=second"}) {
			t.Errorf("got %q", got)
		}
	})
}

func TestOrderedTimeOutComesBehindAFilter(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.start(kolk.Config{}, ordered(func(b *topology.Builder) {
			s := b.Stream(in)
			kinds(unpaidByJoin(s.FilterValues(is("order")), s.FilterValues(is("paid")), 10*second))
		}))
		w.send(in, event{ID: "o", Kind: "order"})
		for range 5 {
			w.send(in, event{ID: "x", Kind: "click"})
			w.Wait(5 * second)
		}
		w.expect("o=unpaid")
	})
}

func TestClocksDoNotFollowPlacesThatRecordsDoNotHave(t *testing.T) {
	setBack := func(r processor.Record[string, event]) processor.Record[string, event] {
		r.Time = r.Time.Add(-day)
		return r
	}
	for name, route := range map[string]func(stream) stream{
		"times are set back":                   func(s stream) stream { return s.MapRecord(setBack) },
		"a filter drops a record of next year": func(s stream) stream { return s },
	} {
		d := topologytest.New(t, build(t, ordered(func(b *topology.Builder) {
			s := route(b.Stream(in).FilterValues(is("sale")))
			finals(s.GroupBy(byRef).Windowed(window.Tumbling(minute)).Count("n"))
		})))
		for i := range 6 {
			d.Input(in).Send("a", event{Kind: "sale", At: d.At(time.Duration(i) * second)})
			d.Input(in).Send("a", event{At: d.At(365 * day)})
		}
		d.End()
		if got := d.Records("out"); len(got) != 1 || !strings.HasSuffix(string(got[0].Value), " 6") {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

// The topology of examples/bank has a cycle of sub-topologies, and is read with tokens.
func TestTokenPassesSortedTopicsAndACycle(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		var receipts store.KeyValueHandle[string, event]
		app := w.start(kolk.Config{Workers: 2}, ordered(func(b *topology.Builder) {
			accounts := history(b)
			receipts = rekeyed(b).LeftJoinAsOf(accounts, withRow).SelectKey(func(_ string, e event) string { return e.Kind }).
				Repartition("credits").LeftJoinAsOf(accounts, withRow).SelectKey(byID).ToTable("receipts", store.TTL(day)).Store()
		})).App
		for i := range 8 {
			e := event{ID: fmt.Sprint("t", i), Ref: fmt.Sprint("a", i), Kind: fmt.Sprint("b", i), At: time.Now()}
			token, err := app.Send(w.T.Context(), in, e.ID, e)
			w.OK(err)
			_, ok, err := app.Store(receipts).Get(store.After(w.T.Context(), token), e.ID)
			if took := time.Since(e.At); !ok || took > second {
				t.Errorf("found %v after %v: %v", ok, took, err)
			}
		}
	})
}

// Of many sparse partitions, one always has an unread record and an old time. Time is virtual.
func TestSparsePartitionsDelayNoRecordForLong(t *testing.T) {
	inWorld(t, 16, func(w *world) {
		waits := make(chan time.Duration, 150)
		w.start(kolk.Config{Workers: 2}, ordered(func(b *topology.Builder) {
			kinds(rekeyed(b).Peek(func(_ string, e event) { waits <- time.Since(e.At) }))
		}))
		for i := range cap(waits) {
			w.send(in, event{ID: fmt.Sprint("o", i), Ref: fmt.Sprint("k", i)})
			w.Wait(time.Duration(i*7%30) * ms)
		}
		w.Wait(second)
		var all []time.Duration
		for range len(waits) {
			all = append(all, <-waits)
		}
		slices.Sort(all)
		t.Log("median", all[len(all)/2], "longest", slices.Max(all))
		if len(all) != cap(waits) || slices.Max(all) > 500*ms {
			t.Errorf("%d records have come, after up to %v", len(all), slices.Max(all))
		}
	})
}

// A tombstone has no time of its own: live it goes by its timestamp, and in an import it must not.
func TestTombstoneTakesItsPlaceAmongTheRows(t *testing.T) {
	for _, age := range []time.Duration{0, day} {
		inWorld(t, 2, func(w *world) {
			for i, what := range []string{"row", "order", "delete", "order", "row", "order"} {
				at := time.Now().Add(-age)
				switch what {
				case "row":
					w.send(rows, event{ID: "tea", N: int64(i), At: at})
				case "order":
					w.send(in, event{ID: fmt.Sprint("o", i), Ref: "tea", At: at})
				default:
					w.produce(tombstone(rows, "tea"))
				}
				w.Wait(minute)
			}
			w.start(kolk.Config{}, ordered(pricedOrders))
			w.Wait(2 * second)
			w.expect("tea=o1 at 0", "tea=o5 at 4")
		})
	}
}

// The build before has left records in the repartition topic, and rows in theirs.
func TestRecordsWithoutPlacesOvertakeNoRows(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.OK(w.start(kolk.Config{}, pricedOrders).Stop())
		for i := range int64(3) {
			w.send(rows, event{ID: "tea", N: i})
			w.Wait(second)
			r := record(in, event{ID: fmt.Sprint("o", i)})
			r.Topic, r.Key = "app-by-ref-repartition", []byte("tea")
			w.produce(r)
			w.Wait(second)
		}
		w.start(kolk.Config{}, ordered(pricedOrders))
		w.Wait(2 * second)
		w.expect("tea=o0 at 0", "tea=o1 at 1", "tea=o2 at 2")
	})
}
