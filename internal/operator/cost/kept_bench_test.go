//go:build scenarios

package cost

import (
	"strconv"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// daySets is the aggregate of Nexmark's q15 with Go maps.
type daySets struct {
	Bids              [4]int64
	Bidders, Auctions [4]map[int64]bool
}

func addBid(_, v int64, d daySets) daySets {
	for _, i := range [2]int64{v % 3, 3} {
		if d.Bids[i]++; d.Bidders[i] == nil {
			d.Bidders[i], d.Auctions[i] = map[int64]bool{}, map[int64]bool{}
		}
		d.Bidders[i][v], d.Auctions[i][v/3] = true, true
	}
	return d
}

type (
	centsTotal struct{ Count, Cents int64 }
	meanTotal  struct{ Count, Sum float64 }
)

func addCents(_, v int64, a centsTotal) centsTotal { return centsTotal{a.Count + 1, a.Cents + v} }
func addMean(_, v int64, a meanTotal) meanTotal    { return meanTotal{a.Count + 1, a.Sum + float64(v)} }

func aggregating[A any](add func(k, v int64, a A) A, opts ...topology.StateOption) func(*topology.Builder) {
	return func(b *topology.Builder) {
		b.Stream(numbers).GroupByKey().Aggregate("all", serde.JSON[A](), store.FiniteKeys(9), add, opts...).OnCommit()
	}
}

func TestProvedAggregateIsChangedWithoutAnAllocation(t *testing.T) {
	for i, declare := range []func(*topology.Builder){aggregating(addBid), aggregating(addCents), aggregating(addMean)} {
		p := newPipe(t, graph.Policy{}, declare)
		p.prepare(1)
		p.process(t)
		if n := testing.AllocsPerRun(10, func() { p.process(t) }); n > 5 { // those of the queue
			t.Errorf("aggregate %d: %v allocations for %d records", i, n, batch)
		}
	}
}

// One key has an aggregate of 500 members. There is a commit every 50,000 records.
func BenchmarkLargeAggregate(b *testing.B) {
	var names [batch]string
	for i := range names {
		names[i] = "member-" + strconv.Itoa(i)
	}
	count := func(_, v int64, m map[string]int) map[string]int {
		if m == nil {
			m = map[string]int{}
		}
		m[names[v]]++
		return m
	}
	nest := func(_, v int64, m map[int64][]int64) map[int64][]int64 {
		if m == nil {
			m = map[int64][]int64{}
		}
		m[v] = append(m[v][:0], v)
		return m
	}
	for _, c := range []struct {
		name    string
		declare func(*topology.Builder)
	}{
		{"integers", aggregating(addCents)},
		{"integers-option", aggregating(addCents, store.KeepDecoded())},
		{"floats", aggregating(addMean)},
		{"floats-option", aggregating(addMean, store.KeepDecoded())},
		{"q15", aggregating(addBid)},
		{"strings", aggregating(count)},
		{"nested", aggregating(nest)},
		{"strings-option", aggregating(count, store.KeepDecoded())},
		{"nested-option", aggregating(nest, store.KeepDecoded())},
	} {
		b.Run(c.name, func(b *testing.B) {
			p := newPipe(b, graph.Policy{}, c.declare)
			p.prepare(1)
			for i := 0; i < b.N; i += batch {
				if p.process(b); p.next%50_000 == 0 {
					if err := p.task.Prepare(); err != nil {
						b.Fatal(err)
					}
					p.commit(b)
				}
			}
		})
	}
}
