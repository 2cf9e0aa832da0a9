//go:build scenarios

package callers

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

func TestWatcherLearnsThatItIsCutOff(t *testing.T) {
	for name, declare := range map[string]func(*topology.Builder) table{"table": oneTable, "global": oneGlobalTable} {
		inWorld(t, topics{"in": 1, "other": 1}, declare, func(w *world) {
			a := w.start()
			defer a.Cable.Plug()
			ctx, cancel := context.WithTimeout(w.T.Context(), 6*time.Minute)
			defer cancel()
			began := time.Now()
			for _, err := range store.Watch(ctx, a.App.Store(w.rows), "k") {
				a.Cable.Unplug()
				isInTime := ctx.Err() == nil && time.Since(began) >= 5*time.Minute
				if err != nil && !isInTime {
					t.Errorf("%s, after %v: %v", name, time.Since(began), err)
				}
			}
		})
	}
}

func TestTokenWaitsOnlyForCallsUpstreamOfItsStore(t *testing.T) {
	var mailed table
	var release chan struct{}
	declare := func(b *topology.Builder) table {
		quick := func(_ context.Context, _, v string) (string, error) { return v, nil }
		mail := func(ctx context.Context, _, v string) (string, error) {
			select {
			case <-release:
			case <-ctx.Done():
			}
			return v, ctx.Err()
		}
		orders, calls := b.Stream(in), topology.Calls{AtOnce: 100, Timeout: time.Hour}
		mailed = orders.LookUpAsync("address", calls, quick).LookUpAsync("mail", calls, mail).
			Repartition("sent").ToTable("mailed", many).Store()
		return orders.LookUpAsync("price", calls, quick).Repartition("priced").ToTable("rows", many).Store()
	}
	inWorld(t, topics{"in": 1}, declare, func(w *world) {
		release = make(chan struct{})
		a, b := w.pair()
		var token store.Token
		for i, r := range []*apptest.Instance{a, b} {
			token = w.send(r, in, "k", fmt.Sprint(i))
			w.expect(r, token, "k", fmt.Sprint(i))
			if got, err := w.get(r, mailed, token, "k"); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("downstream of the call in flight: %q, %v", got, err)
			}
		}
		close(release)
		if got, err := w.get(a, mailed, token, "k"); got != "1" {
			t.Errorf("after the call: %q, %v", got, err)
		}
	})
}

func TestToEachAfterFinalRefusesTokensOnlyIfItWritesAnInput(t *testing.T) {
	declare := func(b *topology.Builder) table {
		events := b.Stream(in)
		events.GroupByKey().Windowed(window.Tumbling(time.Second)).Reduce("windows", both).Final().
			ByKey(func(_ window.Key[string], v string) string { return v }).
			ToEach(topic("out"), func(_, v string) string { return v })
		return events.Merge(b.Stream(topic("other"))).ToTable("rows", many).Store()
	}
	inWorld(t, topics{"in": 1, "other": 1, "out": 1}, declare, func(w *world) {
		a := w.start()
		for _, chosen := range []string{"out", "other"} {
			w.expect(a, w.send(a, in, "k", chosen), "k", chosen)
			w.Wait(2 * time.Second)
		}
		token := w.send(a, in, "k", "out")
		w.Wait(15 * time.Second)
		if _, err := w.get(a, w.rows, token, "k"); !says(err, "until event time") {
			t.Errorf("after a result has gone to an input: %v", err)
		}
	})
}

func TestOrderFindsTheProductThatWasRead(t *testing.T) {
	var products table
	declare := func(b *topology.Builder) table {
		all := b.Table("products", topic("products"), many)
		products = all.Store()
		return b.Stream(in).Map(func(order, product string) (string, string) { return product, order }).
			Repartition("by-product").JoinTable(all, both).ToTable("rows", many).Store()
	}
	inWorld(t, topics{"in": 2, "products": 2}, declare, func(w *world) {
		a, _ := w.pair()
		w.Slow(kmsg.Fetch, 10*time.Millisecond)
		for i := range 20 {
			product, order := fmt.Sprint("p", i), fmt.Sprint("o", i)
			_, err := w.get(a, products, w.send(a, topic("products"), product, "5"), product)
			w.OK(err)
			w.expect(a, w.send(a, in, order, product), product, order+"+5")
		}
	})
}

func TestManyHandlersFetchOneKey(t *testing.T) {
	var windows store.WindowHandle[string, string]
	declare := func(b *topology.Builder) table {
		slow := b.Stream(in).Peek(func(_, _ string) { <-time.After(50 * time.Millisecond) })
		windows = slow.GroupByKey().Windowed(window.Tumbling(time.Hour)).Reduce("windows", both).Store()
		return slow.ToTable("rows", many).Store()
	}
	inWorld(t, topics{"in": 1}, declare, func(w *world) {
		_, other := w.pair()
		w.expect(other, w.send(other, in, "k", "1"), "k", "1")
		w.send(other, in, "busy", "1")
		w.Wait(20 * time.Millisecond)
		var handlers sync.WaitGroup
		found := make(chan string, 300)
		for range cap(found) {
			handlers.Go(func() {
				for e, err := range other.App.Store(windows).Fetch(w.T.Context(), "k", time.Unix(0, 0), time.Now()) {
					if err == nil {
						found <- e.Value
					}
				}
			})
		}
		handlers.Wait()
		if len(found) != cap(found) {
			t.Errorf("%d of %d have found the window", len(found), cap(found))
		}
	})
}
