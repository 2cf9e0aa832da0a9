//go:build scenarios && unix

package cost

import (
	"bytes"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/store/memstore"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

type benchBid struct {
	Auction, Bidder, Price int64
	Extra                  string
}

var benchBids = topology.NewTopic("bids", serde.String(), serde.JSON[benchBid]())

func auctionOf(_ string, b benchBid) int64 { return b.Auction }

// chain runs the tasks of a topology one after the other, without a broker.
type chain struct {
	tasks  []*engine.Task
	queued map[string][]engine.Record
	next   map[string]int64
}

func newChain(b *testing.B, declare func(*topology.Builder)) *chain {
	builder := topology.NewUnordered()
	declare(builder)
	top, err := builder.Build()
	if err != nil {
		b.Fatal(err)
	}
	c := &chain{queued: map[string][]engine.Record{}, next: map[string]int64{}}
	for _, sub := range graph.GraphOf(top).Subs {
		task, err := engine.Open(sub, 0, engine.Env{App: "app", Context: b.Context(), Log: slog.New(slog.DiscardHandler),
			Output: c, Partitions: func(string) int32 { return 1 }, Disk: memstore.New(), Memory: memstore.New(),
			Wall: func() int64 { return 0 }})
		if err != nil {
			b.Fatal(err)
		}
		task.Start(0, 0, 0, meta.Meta{PartitionTime: -1})
		if err := task.Begin(); err != nil {
			b.Fatal(err)
		}
		c.tasks = append(c.tasks, task)
	}
	return c
}

func (c *chain) Emit(topic string, _ int32, key, value []byte, at int64, headers []engine.Header) error {
	c.queued[topic] = append(c.queued[topic], engine.Record{Key: bytes.Clone(key), Value: bytes.Clone(value), Time: at,
		Headers: slices.Clone(headers), Offset: c.next[topic]})
	c.next[topic]++
	return nil
}

// usedTime returns the processor time of the process. The wall clock means little on a busy machine.
func usedTime(b *testing.B) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// transact processes and commits what is queued, and returns the processor time for that.
func (c *chain) transact(b *testing.B) time.Duration {
	began := usedTime(b)
	for _, task := range c.tasks {
		topic := task.Sub.Inputs[0].Full("app")
		task.Add(0, c.queued[topic], c.next[topic], c.next[topic])
		delete(c.queued, topic)
		did, err := true, error(nil)
		for did && err == nil {
			did, err = task.Process(0)
		}
		flush := func() error { return task.Flush(func(*state.Decl, []byte, []byte, int64) error { return nil }) }
		for _, step := range []func() error{task.Prepare, flush, task.Committed} {
			if err == nil {
				err = step()
			}
		}
		if err != nil {
			b.Fatal(err)
		}
	}
	return usedTime(b) - began
}

// compareOnBids runs two topologies by turns, and reports the time of the second against the first.
// As in Nexmark, a second has 10,000 bids and 600 new auctions, and bids go to the last 100 auctions.
func compareOnBids(b *testing.B, first, second func(*topology.Builder)) {
	const perCommit, warmUp = 10_000, 12
	chains, r := []*chain{newChain(b, first), newChain(b, second)}, rand.New(rand.NewPCG(1, 2))
	extra, took := strings.Repeat("x", 200), [2]time.Duration{}
	for round := range int64(warmUp + b.N) {
		for i := round * perCommit; i < (round+1)*perCommit; i++ {
			bid := fmt.Appendf(nil, `{"Auction":%d,"Bidder":%d,"Price":%d,"Extra":"%s"}`, i*6/100+r.Int64N(100), r.IntN(1000),
				r.IntN(1e6), extra)
			for _, c := range chains {
				c.Emit("bids", 0, []byte{}, bid, i/10, nil)
			}
		}
		for i, c := range chains {
			if d := c.transact(b); round >= warmUp {
				took[i] += d
			}
		}
	}
	b.ReportMetric(float64(took[0])/float64(b.N*perCommit), "first-ns/bid")
	b.ReportMetric(float64(took[1])/float64(b.N*perCommit), "second-ns/bid")
	b.ReportMetric(float64(took[1])/float64(took[0]), "ratio")
	b.ReportMetric(0, "ns/op")
}

// hottest finds the most bids of an auction in windows of ten seconds. Each bid is in n windows.
func hottest(n time.Duration, isSliced bool) func(*topology.Builder) {
	return func(b *topology.Builder) {
		w, bids := window.Hopping(10*time.Second, 10*time.Second/n), b.Stream(benchBids).GroupBy(auctionOf)
		var counts topology.WindowStream[int64, int64]
		if isSliced {
			counts = bids.Sliced(w).Count("bids").Final()
		} else {
			counts = bids.Windowed(w).Count("bids").Final()
		}
		counts.Regroup(func(_ window.Key[int64], n int64) (int64, int64) { return 0, n }, topology.HotKeys()).
			Reduce("most", func(a, b int64) int64 { return max(a, b) })
	}
}

func BenchmarkHundredWindowsAgainstFive(b *testing.B) {
	b.Run("Windowed", func(b *testing.B) { compareOnBids(b, hottest(5, false), hottest(100, false)) })
	b.Run("Sliced", func(b *testing.B) { compareOnBids(b, hottest(5, true), hottest(100, true)) })
}

func BenchmarkSlicedAgainstWindowed(b *testing.B) {
	b.Run("5", func(b *testing.B) { compareOnBids(b, hottest(5, false), hottest(5, true)) })
	b.Run("100", func(b *testing.B) { compareOnBids(b, hottest(100, false), hottest(100, true)) })
}

func BenchmarkPartialsAgainstValues(b *testing.B) {
	type prices struct{ Count, Sum, Most int64 }
	merge := func(_ int64, a, b prices) prices {
		return prices{a.Count + b.Count, a.Sum + b.Sum, max(a.Most, b.Most)}
	}
	add := func(k int64, b benchBid, p prices) prices { return merge(k, p, prices{1, b.Price, b.Price}) }
	with := func(opts ...topology.GroupOption) func(*topology.Builder) {
		return func(b *topology.Builder) {
			b.Stream(benchBids).GroupBy(auctionOf, opts...).
				AggregateWithMerge("prices", serde.JSON[prices](), store.FiniteKeys(1e6), add, merge)
		}
	}
	compareOnBids(b, with(), with(topology.HotKeys()))
}

func BenchmarkCountWithoutValuesAgainstValues(b *testing.B) {
	compareOnBids(b,
		func(b *topology.Builder) { b.Stream(benchBids).GroupBy(auctionOf).Count("bids", store.FiniteKeys(1e6)) },
		func(b *topology.Builder) {
			b.Stream(benchBids).GroupBy(auctionOf).WithoutValues().Count("bids", store.FiniteKeys(1e6))
		})
}
