//go:build scenarios

package apptest

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/global"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/replica"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/instance/report/reporttest"
	"github.com/kolkstreams/kolk/internal/instance/standby"
	"github.com/kolkstreams/kolk/internal/instance/statedir"
	"github.com/kolkstreams/kolk/internal/instance/worker"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/testing/everystate"
	"github.com/kolkstreams/kolk/internal/testing/logtest"
	"github.com/kolkstreams/kolk/internal/testing/tier"
	"github.com/kolkstreams/kolk/rebalance"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/store/memstore"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// follower has standbys beside a running application. It is in no group, so the test decides when
// they are promoted.
type follower struct {
	worker.Host // nil: a standby must not end its instance
	*standby.Set
	w        *World
	env      *worker.Env
	cable    Cable
	seen     *report.Status
	log      logtest.Buffer
	replicas map[rebalance.TaskID]*replica.Replica
}

func (*follower) StatefulTasks() int        { return 8 }
func (*follower) FreeDisk(time.Time) func() { return nil }

var firstTask rebalance.TaskID

// follower returns closed replicas of all tasks of the first partition.
func (w *World) follower(b *topology.Builder, c kolk.Config) *follower {
	top, err := b.Build()
	w.OK(err)
	f := &follower{w: w, seen: reporttest.New(), replicas: make(map[rebalance.TaskID]*replica.Replica)}
	env := &worker.Env{Context: w.T.Context(), Graph: graph.GraphOf(top), Host: f, Observer: f.seen,
		Config: worker.Config{Application: "app", Guarantee: exactlyonce.Guarantee(c.Guarantee), MaxAhead: c.MaxAhead,
			Memory: c.Memory, MinFreeDisk: 1, CheckpointEvery: 2 * time.Second, CommitEvery: time.Second},
		Budget: state.NewBudget(c.Memory / 4), Limits: worker.Limits{Pending: 1 << 20}, Loads: worker.NewLoads(1),
		Log: slog.New(slog.NewTextHandler(&f.log, nil))}
	env.Dir, err = statedir.Open(c.StateDir, "app", env.Graph)
	w.OK(err)
	env.Cluster, err = cluster.Open(env.Context, cluster.Config{Application: "app", Graph: env.Graph, Brokers: c.Brokers,
		Kafka: []kgo.Opt{kgo.Dialer(f.cable.through(w.dial))}, Internal: cluster.InternalTopics{Config: c.InternalTopics.Config},
		TransactionTimeout: time.Minute, Notice: f.seen.Notice, Log: env.Log})
	w.OK(err)
	env.Surveyor = worker.NewSurveyor(env)
	for _, table := range env.Graph.Globals {
		g, err := global.Open(env.Context, table, state.Env{Backend: memstore.New()})
		w.OK(err)
		env.Globals.Set(g, nil)
	}
	for _, sub := range env.Graph.Subs {
		if sub.Stateful() {
			f.replicas[rebalance.TaskID{Sub: sub.ID}] = env.NewReplica(sub, 0)
		}
	}
	f.env, f.Set = env, standby.NewSet(env, func() {})
	w.T.Cleanup(func() {
		f.Wait()
		env.Cluster.Close()
		env.Dir.Close()
	})
	return f
}

func (f *follower) follow() *follower {
	for id, r := range f.replicas {
		f.Keep(id, r, false, false)
	}
	return f
}

func (f *follower) becomes(want rebalance.Grade, within time.Duration) *follower {
	f.w.T.Helper()
	if !f.w.Until(within, func() bool { return f.Grades()[firstTask] == want }) {
		f.w.T.Fatalf("grades %v, want %v\n%s", f.Grades(), want, f.log.String())
	}
	return f
}

func (f *follower) warm() *follower {
	f.w.T.Helper()
	f.w.Wait(3 * time.Second)
	return f.becomes(rebalance.Warm, time.Minute)
}

// has compares the keys of the first store, as a query of the standby finds them.
func (f *follower) has(want string) {
	f.w.T.Helper()
	got, q := "", &state.Question{Op: state.OpRange}
	if f.replicas[firstTask].Sub.Stores[0].Segmented {
		q = &state.Question{Op: state.OpAll, Hi: math.MaxInt64}
	}
	if age := time.Since(f.seen.Snapshot().Replicas["0_0"].CurrentAt); age > 10*time.Second {
		f.w.T.Errorf("the last round began %v ago", age)
	}
	err := f.Ask(f.w.T.Context(), firstTask, 0, q, math.MaxInt64, func(e state.Found) bool { got += string(e.Key); return true })
	if got != want || err != nil {
		f.w.T.Errorf("the standby has the keys %q, %v; want %q\n%s", got, err, want, f.log.String())
	}
}

func (f *follower) wasWiped(want bool) {
	f.w.T.Helper()
	if got := strings.Contains(f.log.String(), "the local store is "); got != want {
		f.w.T.Errorf("wiped: %v, want %v\n%s", got, want, f.log.String())
	}
}

// asTask opens a replica as a task does. use gets the number of offsets that were left to read.
func (f *follower) asTask(id rebalance.TaskID, use func(t *engine.Task, read int64)) {
	f.w.T.Helper()
	ctx, r := f.w.T.Context(), f.replicas[id].Lease()
	defer r.End()
	f.Retain(slices.Collect(maps.Keys(f.replicas)), []rebalance.TaskID{id})
	f.w.OK(r.Wait(ctx))
	offsets, err := f.env.Cluster.Offsets(ctx, true)
	f.w.OK(err)
	logs := &worker.Changelogs{Env: f.env, Context: ctx, Replica: r.Replica}
	f.w.OK(r.Open(logs, offsets.Task(r.Sub, r.Partition)))
	ranges, err := r.Plan()
	f.w.OK(err)
	task, err := r.Start(f.env.Engine(ctx, r.Sub, meta.Meta{}))
	f.w.OK(err)
	var read int64
	for _, s := range report.States(logs.Track(ranges)) {
		read += s.End - s.From
	}
	f.w.OK(r.CatchUp(ranges, time.Time{}))
	f.w.OK(r.Checkpoint())
	use(task, read)
}

func (f *follower) isPromotedWith(entries int64) {
	f.w.T.Helper()
	f.asTask(firstTask, func(t *engine.Task, read int64) {
		if got := t.Stores().All()[0].Stats().Entries; got != entries || read != 0 {
			f.w.T.Errorf("%d entries after reading %d offsets; want %d and 0\n%s", got, read, entries, f.log.String())
		}
	})
}

// runOwner runs a test beside an application that has processed the key a.
func runOwner(t *testing.T, build func() *topology.Builder, edit func(*kolk.Config), body func(*World, *Instance, *follower)) {
	Run(t, map[string]int32{"totals": 1, "texts": 1}, func(w *World) {
		w.Create("words", 1, "cleanup.policy", "compact")
		c := w.Config("app")
		if c.CommitEvery = 100 * time.Millisecond; edit != nil {
			edit(&c)
		}
		owner := w.Start(build(), c).Ready()
		w.Send("words", "a=1")
		w.Settled("app", "words")
		c.StateDir = w.T.TempDir()
		body(w, owner, w.follower(build(), c))
	})
}

func countingOnDisk() *topology.Builder { return counting() }

func finalMinutes() *topology.Builder {
	b := topology.NewUnordered()
	b.Stream(words).GroupByKey().Windowed(window.Tumbling(time.Minute).Grace(0)).
		Reduce("counts", func(a, b string) string { return a + b }).Final().
		ByKey(func(_ window.Key[string], v string) string { return v }).To(texts)
	return b
}

// sendAnHourLater sends a key, and waits until it is committed.
func (w *World) sendAnHourLater(key string) {
	w.sends["words"] += 3600
	w.Send("words", key+"=1")
	w.Settled("app", "words")
}

// holdChangelog leaves a transaction open on the changelog, as an owner does during a commit.
func (w *World) holdChangelog() *kgo.Client {
	cl, err := kgo.NewClient(kgo.SeedBrokers(w.Fake.ListenAddrs()...), kgo.Dialer(w.Net.DialContext),
		kgo.TransactionalID("app-0123456789abcdef-0"), kgo.TransactionTimeout(5*time.Minute))
	w.OK(err)
	w.T.Cleanup(cl.Close)
	w.OK(cl.BeginTransaction())
	w.OK(cl.ProduceSync(w.T.Context(), &kgo.Record{Topic: "app-counts-changelog", Key: []byte("z"), Value: make([]byte, 8)}).FirstErr())
	return cl
}

func TestStalledStandbyFencesNoProducer(t *testing.T) {
	t.Parallel()
	runOwner(t, countingOnDisk, nil, func(w *World, owner *Instance, f *follower) {
		w.OK(owner.Stop())
		producer := w.holdChangelog()
		w.Slow(kmsg.Fetch, 2*time.Second)
		defer w.Wait(time.Minute) // for the broker
		f.follow().warm().has("a")
		w.OK(producer.EndTransaction(w.T.Context(), kgo.TryCommit))
		f.warm().warm().has("az")
	})
}

func TestStandbyPastTheLastStableOffsetHasLostNothing(t *testing.T) {
	t.Parallel()
	var own kolk.Config
	runOwner(t, countingOnDisk, func(c *kolk.Config) { own = *c }, func(w *World, owner *Instance, _ *follower) {
		w.holdChangelog()
		w.sendAnHourLater("b")
		w.OK(owner.Stop())
		f := w.follower(counting(), own).follow().warm()
		f.has("ab")
		if f.wasWiped(false); strings.Contains(fmt.Sprint(reporttest.Notices(f.seen)), "lost") {
			w.T.Errorf("notices: %v", reporttest.Notices(f.seen))
		}
	})
}

func TestStandbyKeepsASourceTableWhoseLastCommitIsNotVisibleYet(t *testing.T) {
	t.Parallel()
	table := func() *topology.Builder {
		b := topology.NewUnordered()
		rows := b.Table("table", words, store.FiniteKeys(10), topology.SourceIsChangelog())
		rows.Store()
		rows.Stream().To(texts)
		return b
	}
	var own kolk.Config
	runOwner(t, table, func(c *kolk.Config) { own = *c }, func(w *World, owner *Instance, _ *follower) {
		var answers [2]*kmsg.OffsetFetchResponse // as long as the marker of the next commit is on its way
		for i := range answers {
			req := kmsg.NewPtrOffsetFetchRequest()
			req.Groups = []kmsg.OffsetFetchRequestGroup{{Group: "app", MemberEpoch: -1}}
			var err error
			answers[i], err = req.RequestWith(w.T.Context(), w.Client)
			w.OK(err)
		}
		answers[1].Groups[0].Topics[0].Partitions[0].ErrorCode = kerr.UnstableOffsetCommit.Code
		w.sendAnHourLater("b")
		w.OK(owner.Stop())
		arrives := time.Now().Add(5 * time.Second)
		w.Fake.ControlKey(int16(kmsg.OffsetFetch), func(req kmsg.Request) (kmsg.Response, error, bool) {
			w.Fake.KeepControl()
			resp := *answers[0]
			if req.(*kmsg.OffsetFetchRequest).RequireStable {
				resp = *answers[1]
			}
			resp.Version = req.GetVersion()
			return &resp, nil, time.Now().Before(arrives)
		})
		f := w.follower(table(), own).follow().warm().warm().warm()
		f.has("ab")
		f.wasWiped(false)
	})
}

func TestStandbyWaitsForTheFirstCommit(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		f := w.follower(counting(), w.Config("app")).follow().warm() // there is nothing to wait for
		w.Send("app-counts-changelog", "a=12345678")
		f.becomes(rebalance.Failed, 15*time.Second)
		if reach := f.replicas[firstTask].Reach(); reach != 0 {
			w.T.Errorf("it has read up to offset %d", reach)
		}
		c := w.Config("app")
		c.AllowMovedOffsets = true
		w.Start(counting(), c).Ready()
		f.warm().has("a")
	})
}

func TestStoreInMemoryIsPromotedAndLeavesNoReach(t *testing.T) {
	t.Parallel()
	runOwner(t, func() *topology.Builder { return counting(store.InMemory()) }, nil, func(w *World, _ *Instance, f *follower) {
		f.follow().warm()
		w.sendAnHourLater("b")
		f.warm().isPromotedWith(2)
		if reach := f.replicas[firstTask].Reach(); reach != 0 {
			w.T.Errorf("the rows are gone, and the reach is %d", reach)
		}
		f.follow().warm().has("ab")
	})
}

func TestStandbyReadsASourceTopicAsItWasProcessed(t *testing.T) {
	t.Parallel()
	table := func() *topology.Builder {
		b := topology.NewUnordered()
		table := b.Table("table", words, store.FiniteKeys(10), topology.SourceIsChangelog())
		b.Stream(texts).JoinTable(table, func(_, _ string) int64 { return 0 }).To(totals)
		return b
	}
	const years = 365 * 24 * time.Hour // the records are 24 years ahead of virtual time
	runOwner(t, table, func(c *kolk.Config) { c.MaxAhead = 30 * years }, func(w *World, owner *Instance, f *follower) {
		f.follow().warm()
		w.SendN(1, func(int) *kgo.Record {
			return &kgo.Record{Topic: "words", Key: []byte("x"), Value: []byte("1"), Timestamp: time.Now().Add(40 * years)}
		})
		w.sendAnHourLater("b")
		w.OK(owner.Stop())
		w.sends["words"] = 0
		w.Send("words", "c=1")
		f.warm().has("ab")
	})
}

func TestSegmentsOfAStandbyExpire(t *testing.T) {
	t.Parallel()
	for _, g := range []kolk.Guarantee{kolk.ExactlyOnce, kolk.AtLeastOnce} {
		runOwner(t, finalMinutes, func(c *kolk.Config) { c.Guarantee = g }, func(w *World, _ *Instance, f *follower) {
			f.follow().warm().has("a")
			w.sendAnHourLater("b")
			f.warm().has("b")
		})
	}
}

// The changelog may be a commit ahead of the offsets that a round has read. If that commit came
// between two steps, it has left final results unsent.
func TestStandbyKeepsWindowsUntilItKnowsThatTheyWereSent(t *testing.T) {
	t.Parallel()
	runOwner(t, finalMinutes, nil, func(w *World, owner *Instance, f *follower) {
		req := kmsg.NewPtrOffsetFetchRequest()
		req.Groups = []kmsg.OffsetFetchRequestGroup{{Group: "app", MemberEpoch: -1}}
		before, err := req.RequestWith(w.T.Context(), w.Client)
		w.OK(err)
		w.sendAnHourLater("b")
		w.OK(owner.Stop())
		w.Fake.ControlKey(int16(kmsg.OffsetFetch), func(req kmsg.Request) (kmsg.Response, error, bool) {
			w.Fake.KeepControl()
			resp := *before
			resp.Version = req.GetVersion()
			return &resp, nil, true
		})
		f.follow().warm().has("ab")
	})
}

func TestStandbySkipsOnlyRecordsThatHaveExpired(t *testing.T) {
	t.Parallel()
	for expires, build := range map[bool]func() *topology.Builder{true: finalMinutes, false: countingOnDisk} {
		runOwner(t, build, nil, func(w *World, _ *Instance, f *follower) {
			f.follow().warm().cable.Unplug()
			w.sendAnHourLater("b")
			ends, err := w.Admin.ListEndOffsets(w.T.Context(), "app-counts-changelog")
			w.OK(err)
			_, err = w.Admin.DeleteRecords(w.T.Context(), ends.Offsets())
			w.OK(err)
			w.sendAnHourLater("c")
			f.cable.Plug()
			f.warm().has("c")
			f.wasWiped(!expires)
			if _, isAside := f.env.Dir.Aside(); isAside == expires {
				w.T.Errorf("records expire: %v; set aside: %v", expires, isAside)
			}
		})
	}
}

func TestStandbyIsAsOldAsItsLastRound(t *testing.T) {
	t.Parallel()
	brief := func(c *kolk.Config) { c.InternalTopics.Config["delete.retention.ms"] = "60000" }
	runOwner(t, countingOnDisk, brief, func(w *World, owner *Instance, f *follower) {
		w.OK(owner.Stop())
		f.follow()
		w.Wait(2 * time.Minute)
		f.isPromotedWith(1)
		f.follow().warm().wasWiped(false)
		f.cable.Unplug()
		f.becomes(rebalance.Loading, 35*time.Second)
		err := f.Ask(w.T.Context(), firstTask, 0, &state.Question{Op: state.OpRange}, 20*time.Second, nil)
		if age := time.Since(f.seen.Snapshot().Replicas["0_0"].CurrentAt); !errors.Is(err, state.ErrRestoring) ||
			age < 30*time.Second {
			w.T.Errorf("a query at the age of %v: %v", age, err)
		}
		w.Wait(2 * time.Minute)
		f.cable.Plug()
		f.warm().has("a")
		f.wasWiped(true)
	})
}

func TestStandbyLeavesMemoryToTasks(t *testing.T) {
	t.Parallel()
	runOwner(t, countingOnDisk, nil, func(w *World, _ *Instance, f *follower) {
		task := &worker.Changelogs{Env: f.env, Context: w.T.Context(), Replica: f.replicas[firstTask]}
		task.Track([]replica.Range{{End: 1}})
		w.OK(task.Load([]int{0}, nil, func() error {
			f.follow()
			w.Wait(6 * time.Minute)
			f.becomes(rebalance.Loading, 0)
			return nil
		}))
		f.warm()
		f.env.Budget.Add(f.env.Budget.Limit()) // tasks are short of memory
		w.SendN(5000, func(i int) *kgo.Record {
			return &kgo.Record{Topic: "words", Key: fmt.Append(nil, i), Value: []byte("1")}
		})
		const openTable = 1 << 10 // the compactor opens a table to count its deletes
		if f.warm(); f.env.Budget.Over() != 0 || f.env.Budget.Reserved() > openTable {
			w.T.Errorf("it uses %d and reserves %d bytes of the tasks", f.env.Budget.Over(), f.env.Budget.Reserved())
		}
		f.isPromotedWith(5001)
	})
}

func TestPromotionLetsTheBulkLoadEnd(t *testing.T) {
	t.Parallel()
	runOwner(t, countingOnDisk, nil, func(w *World, owner *Instance, f *follower) {
		w.OK(owner.Stop())
		w.Slow(kmsg.Fetch, 5*time.Second)
		defer w.Wait(time.Minute) // for the broker
		f.follow()
		w.Wait(2 * time.Second)
		if r := f.seen.Snapshot().Replicas["0_0"]; r.State != report.ReplicaLoading || r.Lag == 0 {
			w.T.Errorf("during the load: %+v", r)
		}
		f.isPromotedWith(1)
		if r := f.seen.Snapshot().Replicas["0_0"]; r.State != report.ReplicaClosed {
			w.T.Errorf("after the promotion: %+v", r)
		}
	})
}

func TestPromotionEndsALoadThatHasStalled(t *testing.T) {
	t.Parallel()
	runOwner(t, countingOnDisk, nil, func(w *World, owner *Instance, f *follower) {
		w.OK(owner.Stop())
		w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Err: kerr.NotLeaderForPartition, Count: -1})
		f.follow()
		w.Wait(time.Second)
		f.Retain(nil, []rebalance.TaskID{firstTask})
		if w.Wait(35 * time.Second); f.replicas[firstTask].IsLeased() {
			w.T.Error("the standby keeps the stores from the task")
		}
	})
}

func TestStandbyThatDoesNotCatchUpHasFailed(t *testing.T) {
	t.Parallel()
	runOwner(t, countingOnDisk, nil, func(w *World, owner *Instance, f *follower) {
		w.OK(owner.Stop())
		away := w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Err: kerr.NotLeaderForPartition, Count: -1})
		f.follow()
		w.Wait(4 * time.Minute)
		f.becomes(rebalance.Loading, 0).becomes(rebalance.Failed, 2*time.Minute)
		if n := reporttest.Notices(f.seen)["standby of task 0_0"]; !strings.Contains(n.Problem, "does not catch up") {
			w.T.Errorf("notice: %+v", n)
		}
		away.Remove()
		if f.warm().has("a"); reporttest.Notices(f.seen)["standby of task 0_0"].Problem != "" {
			w.T.Errorf("notices: %+v", reporttest.Notices(f.seen))
		}
	})
}

func TestWarmUpOfAnotherBuild(t *testing.T) {
	t.Parallel()
	runOwner(t, countingOnDisk, nil, func(w *World, _ *Instance, _ *follower) {
		added := topology.NewUnordered()
		byKey := added.Stream(words).GroupByKey()
		byKey.Count("counts", store.TTL(24*time.Hour)).To(totals)
		byKey.Count("more", store.FiniteKeys(10))
		f := w.follower(added, w.Config("app")).follow().warm()
		w.sendAnHourLater("b")
		f.warm().isPromotedWith(2)

		w.follower(counting(store.Version(2)), w.Config("app")).follow().warm().isPromotedWith(0)

		misfit := topology.NewUnordered()
		misfit.Stream(words).GroupByKey().Reduce("counts", store.FiniteKeys(10), func(a, _ string) string { return a })
		f = w.follower(misfit, w.Config("app")).follow().becomes(rebalance.Failed, 5*time.Second)
		if reach := f.replicas[firstTask].Reach(); reach != 0 {
			w.T.Errorf("it has read rows of another format, up to offset %d", reach)
		}
	})
}

func TestDamagedStandbyIsReadAgain(t *testing.T) {
	t.Parallel()
	runOwner(t, countingOnDisk, nil, func(w *World, _ *Instance, f *follower) {
		w.Send("app-counts-changelog", "b=balance=1000")
		f.follow().warm()
		w.flipBalance(f.env.TaskDir(f.replicas[firstTask].Sub, 0), ".sst")
		err := f.Ask(w.T.Context(), firstTask, 0, &state.Question{Op: state.OpGet, Key: []byte("b")}, time.Minute,
			func(state.Found) bool { return true })
		if f.warm().has("ab"); !errors.Is(err, state.ErrRestoring) ||
			reporttest.Notices(f.seen)["local store of task 0_0"].Problem == "" {
			w.T.Errorf("the query: %v; notices: %v", err, reporttest.Notices(f.seen))
		}
	})
}

// backendRows returns the rows of all stores, without those that have expired.
func (w *World) backendRows(t *engine.Task) map[string]string {
	rows := make(map[string]string)
	for slot, d := range t.Sub.Stores {
		backend, at := t.Env().Disk, 2*t.Env().Locations[slot].Slot
		if d.InMemory {
			backend = t.Env().Memory
		}
		add := func(key, value []byte) bool {
			rows[fmt.Sprintf("%s %q", d.Name, key)] = fmt.Sprintf("%q", value)
			return true
		}
		w.OK(backend.Scan(at, nil, nil, false, add))
		if d.TTL == 0 { // a bulk load leaves surplus rows in the index by time
			w.OK(backend.Scan(at+1, nil, nil, false, add))
		}
		segments := backend.(state.SegmentedBackend)
		times, _, err := t.Observed(slot)
		w.OK(err)
		for _, n := range segments.Segments(at) {
			w.OK(segments.ScanSegment(state.Segment{Slot: at, Number: n}, nil, nil, false, func(key, value []byte) bool {
				place := key[len(key)-12:]
				if d.Kind == "session" {
					place = key[len(key)-16:]
				}
				return int64(binary.BigEndian.Uint64(place)) <= times.Expiry-d.Retention-d.Beyond || add(key, value)
			}))
		}
		if d.Kind == "suppress" || d.Kind == "unmatched" { // their rows in memory are handed over
			w.OK(t.Preload())
			rows["size of "+d.Name] = fmt.Sprint(t.Stores().All()[slot].Stats().Entries, t.Stores().All()[slot].Stats().Bytes)
		}
	}
	return rows
}

func (w *World) everyState() (*everystate.Driver, func() *topology.Builder) {
	ctx, cancel := context.WithTimeout(w.T.Context(), 10*time.Minute)
	w.T.Cleanup(cancel)
	d := everystate.NewDriver(ctx, w.T, "app", kgo.SeedBrokers(w.Fake.ListenAddrs()...), kgo.Dialer(w.Net.DialContext))
	d.CreateTopics()
	d.FillGlobal()
	return d, func() *topology.Builder { return everystate.Topology("app", func(_, _ string) {}) }
}

func TestPromotedStandbyEqualsAFreshRestore(t *testing.T) {
	t.Parallel()
	RunAt(t, time.Unix(1_700_200_000, 0), nil, func(w *World) {
		d, build := w.everyState()
		w.Start(build(), w.Config("app")).Ready()
		f := w.follower(build(), w.Config("app")).follow()
		kinds := make(map[string]bool)
		steps := everystate.Steps - 1
		if !tier.IsLong() {
			steps = everystate.Half
		}
		for step := range steps {
			d.Process(step, step+1)
			if f.warm(); step%4 != 3 {
				continue
			}
			fresh := w.follower(build(), w.Config("app"))
			for id, r := range f.replicas {
				var want map[string]string
				fresh.asTask(id, func(t *engine.Task, _ int64) { want = w.backendRows(t) })
				f.asTask(id, func(t *engine.Task, read int64) {
					for slot, d := range t.Sub.Stores {
						s := t.Stores().All()[slot].Stats()
						if kinds[d.Kind] = kinds[d.Kind] || s.Entries > 0; d.Kind == "suppress" && s.Entries > 0 && s.Memory == 0 {
							w.T.Errorf("store %s has to scan its rows again", d.Name)
						}
					}
					if diff := cmp.Diff(want, w.backendRows(t)); diff != "" || read > 0 {
						w.T.Errorf("step %d, task %v has read %d offsets (-fresh +promoted):\n%s", step, id, read, diff)
					}
					f.Keep(id, r, false, true) // a demotion
				})
			}
		}
		if f.wasWiped(false); slices.Contains(slices.Collect(maps.Values(kinds)), false) {
			w.T.Errorf("kinds of stores with rows: %v", kinds)
		}
	})
}
