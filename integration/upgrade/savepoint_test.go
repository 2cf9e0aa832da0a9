//go:build savepoints

package upgrade

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/integration/child"
	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/integration/wait"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/testing/everystate"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

var (
	kills = flag.Int("kills", 20, "how often each verb is killed")
	seed  = flag.Uint64("seed", 1, "of the moments of the kills")
)

// growth is an application that goes from four partitions to eight.
type growth struct {
	*run
	binary, dir string
	admin       *kadm.Client
	random      *rand.Rand
	kills       int
	refusal     string // what a verb must fail with; empty if it must succeed
}

func TestSavepoints(t *testing.T) {
	want, err := os.ReadFile(testdata + "/spread.txt")
	must(t, err)
	binary, old := buildMain(t), buildRelease(t)
	try := func(name string, kills int, body func(*growth)) {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			ctx, fail := context.WithCancelCause(ctx)
			c := kafka.Shared(t)
			r := &run{Driver: everystate.NewDriver(ctx, t, c.Name(t), kgo.SeedBrokers(c.Seeds()...)), t: t,
				ctx: ctx, fail: fail, args: []string{"-brokers", strings.Join(c.Seeds(), ",")}}
			g := &growth{r, binary, t.TempDir(), kadm.NewClient(c.Client(t)), rand.New(rand.NewPCG(*seed, 0)), kills, ""}
			g.useRegistry()
			g.Recreate(4, append(everystate.Inputs, "out")...)
			g.Produce(g.Spread(-1))
			body(g)
			g.while(func() {
				g.Settle()
				g.ProcessSpread(half, end)
				got := g.checkFormats(g.SpreadOutput())
				if diff := cmp.Diff(strings.Split(strings.TrimSuffix(string(want), "\n"), "\n"), got); diff != "" {
					t.Errorf("the output differs (-uninterrupted +got):\n%s", diff)
				}
			})
		})
	}
	try("deleted-input", 0, func(g *growth) {
		g.while(func() { g.ProcessSpread(0, half) })
		g.create()
		g.verb(0, "reset", "--allow-missing-history")
		g.Recreate(8, everystate.Inputs...)
		g.refusesHalfRestored(old)
		g.restore()
	})
	try("load", *kills, (*growth).underLoad)
	try("backlog", *kills, func(g *growth) {
		g.while(func() { g.ProcessSpread(0, half-1) })
		step := g.Spread(half - 1)
		g.Produce(step[:len(step)/2])
		g.Grow(8, everystate.Inputs...)
		g.Produce(step[len(step)/2:])
		g.killed(func(bool) { g.awaitEmptyGroup() }, "savepoint", "catch-up")
		g.refusal = "the savepoint is written, but its restore with this build and these topics will be refused"
		g.create()
		g.refusal = ""
		g.Recreate(8, "shops") // it is the changelog of its table
		g.Group += "-grown"
		g.restore()
	})
}

// underLoad takes the savepoint while a step comes in. What is not in it goes to the new inputs.
func (g *growth) underLoad() {
	g.while(func() {
		g.ProcessSpread(0, half-1)
		g.create()
		step := g.Spread(half - 1)
		log := g.App + "-count-changelog"
		before := g.Records(log)
		for range 2 { // replaces rows, and begins a new segment
			g.Produce(step[:12])
			g.Settle()
			step = step[12:]
		}
		g.await("the broker to compact", func() bool {
			now := g.Records(log)
			return slices.ContainsFunc(before, func(a *kgo.Record) bool {
				return !slices.ContainsFunc(now, func(b *kgo.Record) bool {
					return a.Partition == b.Partition && a.Offset == b.Offset
				})
			})
		})
		must(g.t, os.RemoveAll(g.dir))
		p, out := g.launch("savepoint", "create", g.dir, "--execute")
		for some := range slices.Chunk(step, 2) {
			g.Produce(some)
			endsWithin(p, time.Second)
		}
		if p.Err() != nil {
			g.t.Fatal(out)
		}
		g.t.Log(out)
		g.Settle()
	})
	s, err := savepoint.Open(g.dir)
	must(g.t, err)
	var unread []*kgo.Record
	for _, name := range []string{"owners", "events"} {
		for _, r := range g.Records(g.App + "." + name) {
			if r.Offset >= s.Topic(r.Topic).Partitions[r.Partition].Next {
				unread = append(unread, &kgo.Record{Topic: r.Topic, Key: r.Key, Value: r.Value, Timestamp: r.Timestamp})
			}
		}
	}
	g.t.Logf("%d of the step's %d records came after the savepoint", len(unread), len(g.Spread(half-1)))
	ends, err := g.admin.ListEndOffsets(g.t.Context(), g.App+".out")
	must(g.t, err)
	g.Ignores = func(r *kgo.Record) bool {
		return r.Offset >= s.Topic(r.Topic).Partitions[r.Partition].End && r.Offset < ends[r.Topic][r.Partition].Offset
	}
	g.Recreate(8, everystate.Inputs...)
	g.Group += "-grown"
	g.restore()
	g.Produce(unread)
}

// refusesHalfRestored kills a restore after its first write, and starts both builds.
func (g *growth) refusesHalfRestored(old string) {
	p, _ := g.launch("savepoint", "restore", g.dir, "--execute")
	firstWrite := wait.For{What: "the restore to write", Every: 10 * time.Millisecond, Watch: []*child.Process{p}}
	firstWrite.RequireTrue(g.t, func() bool {
		offsets, _ := g.admin.FetchOffsets(g.t.Context(), g.App)
		return len(offsets) > 0
	})
	must(g.t, p.Kill())
	bothRefuse := func() {
		for _, binary := range []string{g.binary, old} {
			ctx, cancel := context.WithTimeout(g.t.Context(), 3*time.Minute)
			out, _ := exec.CommandContext(ctx, binary, append(g.args, "-app", g.App, "-dir", g.t.TempDir())...).CombinedOutput()
			cancel()
			if !bytes.Contains(out, []byte("has not finished")) {
				g.t.Fatalf("%s does not refuse to start:\n%s", binary, out)
			}
		}
	}
	bothRefuse()

	// The lock of an application whose inputs feed only repartition topics.
	g.awaitEmptyGroup()
	g.verb(0, "reset", "--allow-missing-history")
	var locks kadm.Offsets
	var behind []uint32 // a reset lists the stores of other tasks too
	for name := range uint32(40) {
		behind = append(behind, name)
	}
	padded := cluster.Lock("savepoint restore", behind)
	for _, name := range []string{"events", "prices", "rates", "owners", "shops"} {
		for p := range int32(8) {
			locks.Add(kadm.Offset{Topic: g.App + "." + name, Partition: p, LeaderEpoch: -1, Metadata: padded})
		}
	}
	must(g.t, g.admin.CommitAllOffsets(g.t.Context(), g.App, locks))
	bothRefuse()
}

func (g *growth) launch(args ...string) (*child.Process, *bytes.Buffer) {
	cmd := exec.Command(g.binary, slices.Concat(args, g.args,
		[]string{"--topics", g.App, "--application", g.Group, "--state-dir", g.t.TempDir()})...)
	out := new(bytes.Buffer)
	cmd.Stdout, cmd.Stderr = out, out
	p, err := child.Start(cmd)
	must(g.t, err)
	g.t.Cleanup(func() { must(g.t, p.Kill()) })
	return p, out
}

func endsWithin(p *child.Process, d time.Duration) bool {
	select {
	case <-p.Done():
		return true
	case <-time.After(d):
		return false
	}
}

// while calls f while an instance runs.
func (g *growth) while(f func()) {
	p, out := g.launch("run", "--log-level=warn")
	go func() {
		if p.Err() != nil {
			g.fail(errors.New(out.String()))
		}
	}()
	g.await("the instance to join", func() bool { return g.members() > 0 })
	f()
	must(g.t, p.Stop(syscall.SIGTERM, time.Minute))
	must(g.t, p.Err())
}

func (g *growth) members() int {
	groups, _ := g.admin.DescribeGroups(g.t.Context(), g.Group)
	return len(groups[g.Group].Members)
}

func (g *growth) awaitEmptyGroup() {
	g.await("an empty group", func() bool { return g.members() == 0 })
}

// verb runs a verb, and kills it after limit unless that is 0.
func (g *growth) verb(limit time.Duration, args ...string) (hasFinished bool) {
	p, out := g.launch(append(args, "--execute")...)
	if limit > 0 && !endsWithin(p, limit) {
		must(g.t, p.Kill())
		return false
	}
	if (p.Err() != nil) != (g.refusal != "") || !strings.Contains(out.String(), g.refusal) {
		g.t.Fatalf("%q: %s", args, out)
	}
	return true
}

// killed kills a verb at random moments, and then lets it finish. The span of the moments follows
// the time that the verb takes. between is called before each further run.
func (g *growth) killed(between func(hasFinished bool), args ...string) {
	span := 4 * time.Second
	for left := g.kills; left > 0; {
		began := time.Now()
		hasFinished := g.verb(1+time.Duration(g.random.Int64N(int64(span))), args...)
		if span += span / 3; hasFinished {
			span = time.Since(began)
		} else {
			left--
		}
		between(hasFinished)
	}
	g.verb(0, args...)
}

func (g *growth) create() {
	g.killed(func(bool) {
		if s, err := savepoint.Open(g.dir); err == nil {
			must(g.t, s.Verify(g.t.Context()))
			must(g.t, os.RemoveAll(g.dir))
		}
	}, "savepoint", "create", g.dir)
}

func (g *growth) restore() {
	g.killed(func(hasFinished bool) {
		if g.awaitEmptyGroup(); hasFinished {
			g.verb(0, "reset", "--allow-missing-history")
		}
	}, "savepoint", "restore", g.dir)
}
