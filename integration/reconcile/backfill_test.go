//go:build unix

package reconcile

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/integration/wait"
	"github.com/kolkstreams/kolk/internal/tools/backfill"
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

// misbilled is a program whose totals are all wrong. The right build runs, under traffic.
type misbilled struct {
	*program
	app        *run
	firstRun   time.Duration
	counts     []int64 // of records, by key
	sent       int
	endTraffic func() (longestGap time.Duration)
}

func keyOf(n int) string { return fmt.Sprintf("key-%08x", uint32(n)*2654435761) }

func newMisbilled(t *testing.T, keys, recordsPerKey int) *misbilled {
	p := &misbilled{program: newProgram(t, "wrong price"), counts: make([]int64, keys)}
	p.send(p.client, recordsPerKey*keys, p.next)
	began := time.Now()
	p.process(func() bool { return true }, p.name+".events")
	p.firstRun = time.Since(began)

	p.kind = "right price"
	p.startReady()
	ctx, stop := context.WithCancel(t.Context())
	longestGap := make(chan time.Duration, 1)
	go func() { longestGap <- p.traffic(ctx, p.next) }()
	p.endTraffic = func() time.Duration {
		stop()
		return <-longestGap
	}
	return p
}

func (p *misbilled) next(int) *kgo.Record {
	p.sent++
	n := p.sent % len(p.counts)
	p.counts[n]++
	return &kgo.Record{Topic: p.name + ".events", Key: []byte(keyOf(n)), Value: []byte("v")}
}

func (p *misbilled) startReady() {
	p.app = p.start("run")
	p.await(p.app, func() bool { return len(p.app.output()) > 0 })
}

// checkTotals must follow endTraffic.
func (p *misbilled) checkTotals(repair *run) {
	wait.For{Limit: 10 * time.Minute}.RequireTrue(p.T, func() bool { return p.committed() == int64(p.sent) })
	totals := make(map[string]int64)
	p.ok(kafka.ReadAll(p.Context(), p.cluster.Seeds(), p.name+".totals", func(r *kgo.Record) (err error) {
		totals[string(r.Key)], err = serde.Int64().Decode(r.Value)
		return err
	}))
	for n, count := range p.counts {
		if got, want := totals[keyOf(n)], count*prices[p.kind]; got != want {
			p.Fatalf("%s has the total %d, want %d\n%s", keyOf(n), got, want, repair.output())
		}
	}
}

// TestBackfillAllCosts repairs all state and an output, with two records for each key.
func TestBackfillAllCosts(t *testing.T) {
	for count := range strings.SplitSeq(*keyCounts, ",") {
		t.Run(count, func(t *testing.T) {
			keys, err := strconv.Atoi(count)
			if err != nil {
				t.Fatal(err)
			}
			p := newMisbilled(t, keys, 2)
			r := p.verb(0, "backfill", "--all", "--execute", "--save", t.TempDir(), "--max-pause", "15m", "-o", "json")
			var result struct{ Plan backfill.Plan }
			p.ok(json.Unmarshal(r.output(), &result))
			paused, began := time.Duration(result.Plan.PausedMs)*time.Millisecond, time.Now()
			p.ok(p.app.Signal(syscall.SIGTERM))
			p.ends(p.app, 0)
			restore := p.verb(0, "savepoint", "restore", result.Plan.Recomputed, "--replace", "--execute")
			restored, started := p.committed(), time.Now()
			p.startReady()
			p.await(p.app, func() bool { return p.committed() > restored })
			start, downtime := time.Since(started), paused+time.Since(began)
			p.endTraffic()
			p.checkTotals(r)

			t.Logf("--all takes %.1f s, %.2f CPU seconds per million records, and %d of %d MiB; its restore %d MiB",
				r.took.Seconds(), r.cpu.Seconds()*1e6/float64(result.Plan.Offsets), r.memory, *memory, restore.memory)
			t.Logf("the downtime is %.1f s: a pause of %.1f s, a restore of %.1f s, a start of %.1f s; a first run took %.1f s",
				downtime.Seconds(), paused.Seconds(), restore.took.Seconds(), start.Seconds(), p.firstRun.Seconds())
			if max(r.memory, restore.memory) > *memory {
				t.Error("a verb exceeds Memory")
			}
		})
	}
}

// TestBackfillCosts repairs every row of a store that has ten records for each key, under traffic.
func TestBackfillCosts(t *testing.T) {
	p := newMisbilled(t, *backfillKeys, 10)
	r := p.verb(0, "backfill", "totals", "--execute", "--save", t.TempDir())
	pause := p.endTraffic()
	p.checkTotals(r)
	t.Logf("%s%s", &r.stderr, r.output())
	t.Logf("a backfill takes %.1f s, %.2f times a first run; the longest gap between commits is %.1f s; %d of %d MiB",
		r.took.Seconds(), r.took.Seconds()/p.firstRun.Seconds(), pause.Seconds(), r.memory, *memory)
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
