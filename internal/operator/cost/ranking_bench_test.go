//go:build scenarios && unix

package cost

import (
	"encoding/binary"
	"encoding/json"
	"math/rand/v2"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

type rankedBid struct {
	Auction, Bidder, Price int64
	Channel, URL           string
}

var rankedBids = topology.NewTopic("bids", serde.Int64(), serde.JSON[rankedBid]())

// rankedInput returns bids as in Nexmark: an auction has 15 on average, and every hundredth has
// half of all. With rising, one auction has all bids, and each is the highest so far.
func rankedInput(n int, rising bool) (all []engine.Record) {
	rnd := rand.New(rand.NewPCG(1, 7))
	for i := range int64(n) {
		bid := rankedBid{i/15 + rnd.Int64N(100), i/45 + rnd.Int64N(1000), rnd.Int64N(1e8), "Apple",
			"https://www.example.com/abcde/fghij/klmno/item.htm?query=1"}
		if rising {
			bid.Auction, bid.Price = 0, i
		} else if i%2 == 0 {
			bid.Auction = i / 1500 * 100
		}
		value, _ := json.Marshal(bid)
		all = append(all, engine.Record{Key: binary.BigEndian.AppendUint64(nil, uint64(bid.Auction)), Value: value,
			Time: i / 10})
	}
	return all
}

// rankedCost returns the CPU time for each record in ns, with a commit after each 10,000.
func rankedCost(b *testing.B, input []engine.Record, declare func(*topology.Builder)) float64 {
	cpu := func() int64 {
		var u syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
			b.Fatal(err)
		}
		return u.Utime.Nano() + u.Stime.Nano()
	}
	p := newPipe(b, graph.Policy{}, declare)
	runtime.GC()
	began := cpu()
	for i := 0; i < len(input); i += batch {
		p.recs = input[i : i+batch]
		if p.process(b); (i+batch)%10_000 == 0 {
			p.commit(b)
		}
	}
	return float64(cpu()-began) / float64(len(input))
}

func rankedTop(n int) func(*topology.Builder) {
	return func(b *topology.Builder) {
		topology.Top(b.Stream(rankedBids).GroupByKey(), "top", store.FiniteKeys(1e6), n, func(b rankedBid) int64 { return b.Price }).
			Slots().To(topology.NewTopic("top", serde.JSON[topology.Slot[int64]](), serde.JSON[rankedBid]()))
	}
}

func rankedDistinct(b *topology.Builder) {
	type counts struct{ Bidders, Auctions [4]int64 }
	b.Stream(rankedBids).GroupByKey().Windowed(window.Daily(time.UTC)).
		AggregateDistinct("counts", serde.JSON[counts](),
			func(_ int64, b rankedBid, c counts, seen topology.Sets[int64]) counts {
				for _, i := range [2]int{0, 1 + int(b.Price%3)} {
					c.Bidders[i] += seen.Add(i, b.Bidder)
					c.Auctions[i] += seen.Add(4+i, b.Auction)
				}
				return c
			})
}

// BenchmarkRankings reports what the second case of each pair costs against the first, from
// decoding the input to encoding changelogs and output.
func BenchmarkRankings(b *testing.B) {
	bids, rising := rankedInput(500_000, false), rankedInput(100_000, true)
	oneKey := make([]engine.Record, len(bids))
	for i, r := range bids {
		oneKey[i] = engine.Record{Key: bids[0].Key, Value: r.Value, Time: r.Time}
	}
	for _, c := range []struct {
		name          string
		small, large  []engine.Record
		first, second func(*topology.Builder)
	}{
		{"top 100 against top 1", bids[:200_000], bids[:200_000], rankedTop(1), rankedTop(100)},
		{"top 100 against top 1, all enter", rising, rising, rankedTop(1), rankedTop(100)},
		{"top 10, ten times the events", bids[:50_000], bids, rankedTop(10), rankedTop(10)},
		{"8 distinct counts, ten times the events", oneKey[:50_000], oneKey, rankedDistinct, rankedDistinct},
	} {
		b.Run(c.name, func(b *testing.B) {
			var first, second float64
			for b.Loop() {
				first += rankedCost(b, c.small, c.first)
				second += rankedCost(b, c.large, c.second)
			}
			b.ReportMetric(second/first, "ratio")
			b.ReportMetric(second/float64(b.N), "cpu-ns/record")
			b.ReportMetric(0, "ns/op")
		})
	}
}
