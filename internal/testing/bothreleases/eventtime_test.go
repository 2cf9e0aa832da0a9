//go:build scenarios

package bothreleases

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

func byValue(_, value string) string { return value }

func TestAggregateFindsTheFirstOrderOfEachCustomer(t *testing.T) {
	liveAndAfterADowntime(t, func(b *topology.Builder) {
		orders := b.Stream(in).Map(func(order, customer string) (string, string) { return customer, order })
		type history struct {
			Orders int
			Last   string
		}
		orders.GroupByKey().
			Aggregate("history", serde.JSON[history](), bound, func(_, order string, h history) history {
				return history{Orders: h.Orders + 1, Last: order}
			}).
			Stream().
			FilterValues(func(h history) bool { return h.Orders == 1 }).
			MapValues(func(h history) string { return h.Last }).
			To(out)
	}, func(w *apptest.World) (want []string) {
		for i := range 30 {
			order, customer := fmt.Sprint("order", i), fmt.Sprint("customer", i%20)
			// The key of the second order is that of the first, so both are in one partition.
			if i >= 20 {
				order = fmt.Sprint("order", i-20)
			} else {
				want = append(want, customer+"="+order)
			}
			w.SendAtOnce(record("in", order, customer, time.Now()))
			w.Wait(330 * time.Millisecond)
		}
		return want
	})
}

func TestCheckoutFindsTheCartThatIsDeletedAtItsTime(t *testing.T) {
	liveAndAfterADowntime(t, func(b *topology.Builder) {
		checkouts, carts := b.Stream(in), b.Table("carts", rows, bound)
		lastCarts := carts.Stream().GroupByKey().
			Reduce("last-carts", store.TTL(7*24*time.Hour), func(_, cart string) string { return cart })
		checkouts.JoinTable(lastCarts, func(checkout, cart string) string { return checkout + " " + cart }).To(out)
	}, func(w *apptest.World) (want []string) {
		for i := range 10 {
			customer := fmt.Sprint("customer", i)
			w.SendAtOnce(record("rows", customer, "tea", time.Now()))
			w.Wait(time.Second)
			now := time.Now()
			w.SendAtOnce(record("in", customer, "paid", now), record("rows", customer, "", now))
			want = append(want, customer+"=paid tea")
		}
		return want
	})
}

func TestClosingRecordsForEachKeyCloseAllWindows(t *testing.T) {
	const partitions = 3
	apptest.Run(t, map[string]int32{"in": partitions, "out": 1}, func(w *apptest.World) {
		w.Start(built(func(b *topology.Builder) {
			b.Stream(in).GroupBy(byValue).Windowed(window.Tumbling(time.Hour)).Count("sales").Final().
				Map(func(k window.Key[string], n int64) (string, string) { return k.Key, fmt.Sprint(n) }).To(out)
		}), w.Config("shop")).Ready()
		var shops, want []string
		for i := range 12 {
			shops, want = append(shops, fmt.Sprint("shop", i)), append(want, fmt.Sprint("shop", i, "=1"))
			w.SendAtOnce(record("in", fmt.Sprint("sale", i), shops[i], time.Now()))
		}
		w.Wait(time.Second)
		var closing []*kgo.Record
		later := time.Now().Add(2 * time.Hour)
		for partition := range int32(partitions) {
			for _, shop := range shops {
				closing = append(closing, &kgo.Record{Topic: "in", Partition: partition, Timestamp: later,
					Key: []byte("end"), Value: []byte(shop)})
			}
		}
		w.SendN(len(closing), func(i int) *kgo.Record { return closing[i] })
		w.Wait(30 * time.Second)
		expect(w, want)
	})
}

func TestResultsDownstreamOfInOrderAreEqualAtTheEnd(t *testing.T) {
	b := topology.New()
	isOrder, isPayment := func(v string) bool { return v == "ordered" }, func(v string) bool { return v == "paid" }
	b.Stream(in).InOrder("sorted", 5*time.Minute).
		Sequence("unpaid", topology.First("order", isOrder).ThenNot("payment", isPayment).Within(time.Hour),
			func(string, topology.Match[string]) string { return "unpaid" }).
		To(out)
	d := topologytest.Must(b.Build())
	start := time.Date(2020, 3, 1, 9, 0, 0, 0, time.UTC)
	d.Input(in).SendAt(start, "ann", "ordered")
	d.Input(in).SendAt(start.Add(time.Minute), "bob", "ordered")
	d.Input(in).SendAt(start.Add(30*time.Minute), "bob", "paid")

	d.Input(in).SendAt(start.Add(24*time.Hour), "end", "")
	d.Input(in).SendAt(start.Add(48*time.Hour), "end", "")
	got := d.Output(out).Map()

	if want := map[string]string{"ann": "unpaid"}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
