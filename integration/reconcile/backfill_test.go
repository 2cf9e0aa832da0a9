//go:build unix

package reconcile

import (
	"context"
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/integration/wait"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

var backfillKeys = flag.Int("backfill-keys", 200, "the number of keys of TestBackfillCosts")

// prices has what each build of the billing program charges for an event.
var prices = map[string]int64{"wrong price": 2, "right price": 3}

func billing(prefix string, price int64) (*topology.Topology, error) {
	b := topology.NewUnordered()
	charge := func(_, _ string, sum int64) int64 { return sum + price }
	b.Stream(topology.NewTopic(prefix+"events", serde.String(), serde.String())).GroupByKey().
		Aggregate("totals", serde.Int64(), store.FiniteKeys(100_000_000), charge).
		To(topology.NewTopic(prefix+"totals", serde.String(), serde.Int64()))
	return b.Build()
}

// TestBackfillCosts repairs every row of a store that has ten records for each key, under traffic.
func TestBackfillCosts(t *testing.T) {
	p, keys := newProgram(t, "wrong price"), *backfillKeys
	counts, sent := make([]int64, keys), 0
	keyOf := func(n int) string { return fmt.Sprintf("key-%08x", uint32(n)*2654435761) }
	next := func(int) *kgo.Record {
		sent++
		counts[sent%keys]++
		return &kgo.Record{Topic: p.name + ".events", Key: []byte(keyOf(sent % keys)), Value: []byte("v")}
	}
	p.send(p.client, 10*keys, next)
	began := time.Now()
	p.process(func() bool { return true }, p.name+".events")
	firstRun := time.Since(began)

	p.kind = "right price"
	app := p.start("run")
	p.await(app, func() bool { return len(app.output()) > 0 })
	ctx, stopTraffic := context.WithCancel(t.Context())
	defer stopTraffic()
	longestGap := make(chan time.Duration, 1)
	go func() { longestGap <- p.traffic(ctx, next) }()
	r := p.verb(0, "backfill", "totals", "--execute", "--save", t.TempDir())
	stopTraffic()
	pause := <-longestGap
	wait.For{Limit: time.Minute}.RequireTrue(t, func() bool { return p.committed() == int64(sent) })

	totals := make(map[string]int64)
	p.ok(kafka.ReadAll(t.Context(), p.cluster.Seeds(), p.name+".totals", func(r *kgo.Record) (err error) {
		totals[string(r.Key)], err = serde.Int64().Decode(r.Value)
		return err
	}))
	for n, count := range counts {
		if got, want := totals[keyOf(n)], count*prices[p.kind]; got != want {
			t.Fatalf("%s has the total %d, want %d\n%s", keyOf(n), got, want, r.output())
		}
	}
	t.Logf("%s%s", &r.stderr, r.output())
	t.Logf("a backfill takes %.1f s, %.2f times a first run; the longest gap between commits is %.1f s; %d of %d MiB",
		r.took.Seconds(), r.took.Seconds()/firstRun.Seconds(), pause.Seconds(), r.memory, *memory)
}

// traffic sends 1,000 records a second until ctx ends. It returns the longest time in which the
// committed offsets have not moved.
func (p *program) traffic(ctx context.Context, record func(int) *kgo.Record) (longest time.Duration) {
	began, sent := time.Now(), int64(0)
	movedAt, last := began, p.committed()
	for tick := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-tick {
		for ; sent < time.Since(began).Milliseconds(); sent++ {
			p.client.Produce(p.Context(), record(0), nil) // a lost record fails the wait for the offsets
		}
		longest = max(longest, time.Since(movedAt))
		if now := p.committed(); now > last {
			movedAt, last = time.Now(), now
		}
	}
	return longest
}

// committed returns the sum of the committed offsets; 0 after an error.
func (p *program) committed() (sum int64) {
	offsets, _ := p.admin.FetchOffsets(p.Context(), p.name)
	offsets.Each(func(o kadm.OffsetResponse) { sum += o.At })
	return sum
}
