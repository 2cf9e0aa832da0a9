//go:build scenarios

package onelog

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

// A final count has the time of its key's last record. The stores of the join have no retention.
func TestJoinOfEqualTimesWaitsForFinalResults(t *testing.T) {
	for _, partitions := range []int32{1, 2} {
		inWorld(t, partitions, func(w *world) {
			bob, ann := keyIn("bob", 0, 2), keyIn("ann", 0, 2)
			w.send(in, event{ID: bob, At: w.at(10*minute - day)}, event{ID: ann, At: w.at(50*minute - day)},
				event{ID: keyIn("eve", 0, 2), At: w.at(61*minute - day)})
			w.start(kolk.Config{}, func(b *topology.Builder) {
				s := b.Stream(in)
				s.GroupByKey().Windowed(window.Tumbling(hour)).Count("hourly").Final().
					ByKey(func(_ window.Key[string], n int64) event { return event{N: n} }).
					Join("last", s, window.Following(0), func(count, _ event) string { return text(count.N) }).To(out)
			})
			w.Wait(15 * second)
			w.expect(bob+"=1", ann+"=1")
		})
	}
}

// Ann leads with two records; the later one is at 2 s. Bob and Eve may lead before her.
func TestFinalRankingHasTheTimeOfItsValuesInAnyOrder(t *testing.T) {
	top := build(t, func(b *topology.Builder) {
		counts := b.Stream(in).GroupByKey().Windowed(window.Tumbling(minute)).Count("counts").
			Regroup(func(_ window.Key[string], n int64) (string, int64) { return "all", n })
		topology.WindowTableTop(counts, "best", 1, func(n int64) int64 { return n }).Final().
			ByKey(func(_ window.Key[string], best []int64) string { return fmt.Sprint(best) }).To(out)
	})
	keys := []string{1: "ann", "ann", "bob", "bob", "eve"} // by second
	for _, seconds := range [][]int{{1, 2, 3, 4, 5}, {5, 1, 2, 3, 4}, {3, 4, 2, 1, 5}} {
		d := topologytest.New(t, top)
		for _, s := range seconds {
			d.Input(in).Send(keys[s], event{At: d.At(time.Duration(s) * second)})
		}
		d.Restart()
		d.Input(in).Send("next", event{At: d.At(2 * minute)})
		got := d.Output(out).Take()
		if len(got) != 1 || got[0].Value != "[2]" || !got[0].Time.Equal(d.At(2*second)) {
			t.Errorf("in the order %v: got %v, want [2] at 2 s", seconds, got)
		}
	}
}

// The row changes before each response to it has come back.
func TestForeignKeyJoinHasResultsForABusyRow(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		var joined store.KeyValueHandle[string, event]
		r := w.start(kolk.Config{}, func(b *topology.Builder) {
			joined = b.Table("left", in, few).JoinForeign("fk", b.Table("right", rows, few),
				func(_ string, e event) (string, bool) { return e.Ref, true },
				func(l, r event) event { return event{N: l.N, Kind: r.Kind} }).Stored("joined").Store()
		})
		w.send(rows, event{ID: "tea", Kind: "green"})
		w.Slow(kmsg.EndTxn, 3*ms)
		for i := range int64(100) {
			w.send(in, event{ID: "busy", Ref: "tea", N: i})
			w.Wait(20 * ms)
		}
		got, _, err := r.App.Store(joined).Get(w.T.Context(), "busy")
		if err != nil || got.Kind != "green" || got.N < 80 {
			w.T.Errorf("got %+v, %v; want one of the last 20 values with its partner", got, err)
		}
	})
}

// withTown takes a second to turn a postcode into a town.
func withTown(s stream) stream {
	return s.LookUpAsync("towns", topology.Calls{AtOnce: 20, Timeout: minute},
		func(_ context.Context, _ string, e event) (event, error) {
			<-time.After(second) // of virtual time
			e.Kind = "Oslo"
			return e, nil
		})
}

func splitAddresses(s stream) (lookedUp, rest stream) {
	branches := s.Split()
	lookedUp = withTown(branches.Branch("short", func(_ string, e event) bool { return e.Kind == "postcode" }))
	return lookedUp, branches.Rest()
}

func latestAddresses(b *topology.Builder) {
	lookedUp, rest := splitAddresses(b.Stream(in))
	kinds(lookedUp.Merge(rest).ToTable("addresses", few).Stream())
}

func TestRecordsDoNotOvertakeALookUpOnTheWayToATopic(t *testing.T) {
	for name, c := range map[string]struct {
		declare        job
		secondID, want string
	}{
		"table without a store": {latestAddresses, "ann", "ann=Oslo ann=Bergen"},
		"two sinks and new keys": {ordered(func(b *topology.Builder) {
			lookedUp, rest := splitAddresses(b.Stream(in).SelectKey(byRef))
			kinds(lookedUp)
			kinds(rest)
		}), "other", "ann=Oslo ann=Bergen"},
		"one record on both paths": {ordered(func(b *topology.Builder) {
			s := b.Stream(in)
			kinds(withTown(s).Merge(s))
		}), "ann", "ann=Oslo ann=postcode ann=Oslo ann=Bergen"},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 1, func(w *world) {
				w.send(in, event{ID: "ann", Ref: "ann", Kind: "postcode"}, event{ID: c.secondID, Ref: "ann", Kind: "Bergen"})
				w.start(kolk.Config{}, c.declare)
				w.Wait(5 * second)
				if got := strings.Join(w.lines(), " "); got != c.want {
					w.T.Errorf("got %s, want %s", got, c.want)
				}
			})
		})
	}
}

func TestRecordDoesNotOvertakeALookUpOfTheFormerOwner(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		r := w.start(kolk.Config{}, latestAddresses)
		w.send(in, event{ID: "ann", Kind: "postcode"})
		w.Wait(300 * ms)
		w.OK(r.Stop())
		w.expect()
		w.send(in, event{ID: "ann", Kind: "Bergen"})
		w.start(kolk.Config{}, latestAddresses)
		w.Wait(5 * second)
		if got := w.lines(); !slices.Equal(got, []string{"ann=Oslo", "ann=Bergen"}) {
			w.T.Errorf("got %v", got)
		}
	})
}

func TestLookUpsOfOtherKeysOnTheWayToATopicRunAtOnce(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.start(kolk.Config{}, latestAddresses)
		for i := range 20 {
			w.send(in, event{ID: fmt.Sprint(i), Kind: "postcode"})
		}
		w.Wait(3 * second)
		if got := w.lines(); len(got) != 20 || !slices.Contains(got, "19=Oslo") {
			w.T.Errorf("after three seconds: %v", got)
		}
	})
}

// Each order is new, paid, packed and shipped. Its responses come after the last update.
func TestForeignKeyJoinSendsAShipmentOnce(t *testing.T) {
	shipments := func(b *topology.Builder) {
		b.Table("orders", in, few).JoinForeign("fk", b.Table("customers", rows, few),
			func(_ string, e event) (string, bool) { return e.Ref, true },
			func(order, customer event) string { return order.Kind + "+" + customer.Kind }).
			Stream().FilterValues(func(v string) bool { return v == "shipped+Ann" }).To(out)
	}
	for _, c := range []struct {
		pause  time.Duration
		isDown bool
	}{{0, false}, {20 * ms, false}, {second, false}, {0, true}, {second, true}} {
		inWorld(t, 3, func(w *world) {
			w.send(rows, event{ID: "ann", Kind: "Ann"})
			r := w.start(kolk.Config{}, shipments)
			w.Wait(2 * second)
			if c.isDown {
				w.OK(r.Stop())
			}
			var want []string
			for _, status := range []string{"new", "paid", "packed", "shipped"} {
				want = nil
				for order := range int64(10) {
					w.send(in, event{ID: text(order), Ref: "ann", Kind: status})
					want = append(want, text(order)+"=shipped+Ann")
				}
				w.Wait(c.pause)
			}
			if c.isDown {
				w.start(kolk.Config{}, shipments)
			}
			w.Wait(20 * second)
			w.expect(want...)
		})
	}
}
