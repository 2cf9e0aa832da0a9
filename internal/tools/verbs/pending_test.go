//go:build scenarios && !kolk_nodev

package verbs_test

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// pendingWork is a way in which a task owes one result for each key of its input. The results come
// after a later record, or within three minutes of the wall clock.
type pendingWork struct {
	// declare gets how long a slow function takes.
	declare func(in migrateStream, slow time.Duration) migrateStream
	left    string // what dev says at the end; empty if dev prints all results
	waits   string // what status says of the task
	isDue   bool   // the later record comes with the others
}

const pendingKeys = 20

var pendingKinds = map[string]pendingWork{
	"windows": {left: "has open windows or waiting records. It continues when a record of 2023-11-01T11:00:00Z",
		declare: func(in migrateStream, _ time.Duration) migrateStream { return pendingFinals(in) }},
	"unmatched records": {left: "has open windows or waiting records",
		declare: func(in migrateStream, _ time.Duration) migrateStream {
			return in.LeftJoin("join", in.FilterValues(func(string) bool { return false }), window.Within(time.Hour),
				func(v string, _ *string) string { return v })
		}},
	"records in order": {left: "has open windows or waiting records",
		declare: func(in migrateStream, _ time.Duration) migrateStream { return in.InOrder("order", time.Hour) }},
	"throttled rows": {left: "has open windows or waiting records",
		declare: func(in migrateStream, _ time.Duration) migrateStream {
			return in.GroupByKey().Reduce("rows", migrateBound, migrateJoin).Throttle("slow", time.Hour).Stream()
		}},
	"expiry": {left: "has rows with a TTL",
		declare: func(in migrateStream, _ time.Duration) migrateStream {
			return in.GroupByKey().Reduce("rows", store.TTL(time.Hour), migrateJoin).
				Changes(func(_ string, c topology.Change[string]) string { return fmt.Sprint(c.New == nil) }).
				FilterValues(func(isDelete string) bool { return isDelete == "true" })
		}},
	"keyed timers": {left: "Node remind has timers. The next fires when a record of 2023-11-01T11:00:00Z",
		declare: reminder{clock: processor.StreamTime, isKeyed: true}.declare},
	"keyed timers of the wall clock": {left: "Node remind has timers of the wall clock",
		declare: reminder{clock: processor.WallTime, isKeyed: true}.declare},
	"periodic timers": {left: "Node remind has timers. The next fires when a record of 2023-11-01T11:00:00Z",
		declare: reminder{clock: processor.StreamTime}.declare},
	"periodic timers of the wall clock": {left: "Node remind has timers of the wall clock",
		declare: reminder{clock: processor.WallTime}.declare},
	"calls": {waits: "the task waits for the calls of a LookUpAsync",
		declare: func(in migrateStream, slow time.Duration) migrateStream {
			return in.LookUpAsync("ask", topology.Calls{AtOnce: pendingKeys, Timeout: time.Hour},
				func(ctx context.Context, _, v string) (string, error) {
					select {
					case <-time.After(2 * pendingKeys * slow):
					case <-ctx.Done():
					}
					return v, ctx.Err()
				})
		}},
	"steps": {waits: "the task first sends the results that are due", isDue: true, left: "has open windows",
		declare: func(in migrateStream, slow time.Duration) migrateStream {
			return pendingFinals(in).Peek(func(_, _ string) { <-time.After(slow) })
		}},
}

func pendingFinals(in migrateStream) migrateStream {
	return in.GroupByKey().Windowed(window.Tumbling(time.Hour)).Reduce("hours", migrateJoin).Final().
		ByKey(func(_ window.Key[string], v string) string { return v })
}

// reminder sends each key once, from a timer.
type reminder struct {
	clock   processor.Clock
	isKeyed bool
	timers  *store.Timers[string]
}

func (p reminder) declare(in migrateStream, _ time.Duration) migrateStream {
	return in.Process("remind", func() *reminder { return new(p) }, migrateRows, collectedTimers).Stream
}

func (p *reminder) Init(ctx *processor.Context[string, string]) error {
	send := func(key, _ string, at time.Time) error {
		ctx.Store(migrateRows).Delete(key)
		ctx.Forward(processor.Record[string, string]{Key: key, Value: "x", Time: at})
		return nil
	}
	if p.isKeyed {
		p.timers = ctx.Timers(collectedTimers, p.clock, send)
		return nil
	}
	ctx.Every(p.delay(), p.clock, func(now time.Time) error {
		if p.clock == processor.StreamTime && now.Equal(pendingStart) { // the first call comes at once
			return nil
		}
		for key := range maps.Collect(ctx.Store(migrateRows).All()) {
			send(key, "", now)
		}
		return nil
	})
	return nil
}

func (p *reminder) delay() time.Duration {
	if p.clock == processor.WallTime {
		return 2 * time.Minute
	}
	return time.Hour
}

func (p *reminder) Process(ctx *processor.Context[string, string], r processor.Record[string, string]) error {
	switch ctx.Store(migrateRows).Put(r.Key, r.Value); {
	case p.isKeyed && p.clock == processor.WallTime:
		p.timers.Set(r.Key, "send", ctx.WallTime().Add(p.delay()))
	case p.isKeyed:
		p.timers.Set(r.Key, "send", r.Time.Add(p.delay()))
	}
	return nil
}

var pendingStart = time.Date(2023, 11, 1, 10, 0, 0, 0, time.UTC)

func (k pendingWork) builder(slow time.Duration) func() *topology.Builder {
	return func() *topology.Builder {
		b := topology.NewUnordered()
		k.declare(b.Stream(migrateTopic("in")), slow).Filter(func(key, _ string) bool { return key != "later" }).
			To(topology.NewTopic("out", serde.String(), serde.String()))
		return b
	}
}

func pendingLater() []*kgo.Record {
	return []*kgo.Record{{Topic: "in", Key: []byte("later"), Value: []byte("x"),
		Timestamp: pendingStart.Add(9 * time.Hour)}}
}

func (k pendingWork) input() (all []*kgo.Record) {
	for i := range pendingKeys {
		all = append(all, &kgo.Record{Topic: "in", Key: fmt.Append(nil, i), Value: []byte("x"), Timestamp: pendingStart})
	}
	if k.isDue {
		return append(all, pendingLater()...)
	}
	return all
}

// pendingRig is an application whose only task has work pending.
type pendingRig struct {
	*stateRig
	kind  pendingWork
	first *apptest.Instance
}

// pendingMoves are what can happen to it. Each leaves an instance running.
var pendingMoves = map[string]func(r pendingRig){
	"status": func(r pendingRig) {
		var got struct{ Tasks []struct{ Waiting string } }
		if r.ok("status", "-o", "json").decode(&got); len(got.Tasks) != 1 || got.Tasks[0].Waiting != r.kind.waits {
			r.t.Errorf("status has the tasks %q, want one that says %q", got.Tasks, r.kind.waits)
		}
	},
	"pause": func(r pendingRig) {
		r.ok("pause", "--execute").says("shop is paused")
		before := len(r.w.Read("out"))
		if r.kind.isDue && before != pendingKeys {
			r.t.Errorf("the pause began after %d results, between two steps", before)
		}
		produce(r.w, pendingLater())
		if r.w.Wait(3 * time.Minute); len(r.w.Read("out")) != before {
			r.t.Errorf("%d results after a pause that began with %d", len(r.w.Read("out")), before)
		}
		r.ok("resume", "--execute")
	},
	"savepoint": func(r pendingRig) {
		r.ok("pause", "--execute")
		dir := r.savepoint()
		r.w.OK(r.first.Stop())
		restored := binaryOf(r.w, "restored", r.declare)
		restored.restore(0, dir)
		r.w.Start(r.declare(), r.w.Config("restored")).Ready()
	},
	"abort": func(r pendingRig) {
		fault := r.w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.TxnOffsetCommit}, Count: 2, Err: kerr.RebalanceInProgress})
		r.t.Cleanup(func() {
			if fault.Hits() == 0 {
				r.t.Error("no commit was refused")
			}
		})
	},
	"move": func(r pendingRig) {
		r.first.Cable.Unplug()
		r.run("b")
	},
}

// Each kind of pending work meets each thing that must know of it. A new kind needs only a row.
func TestPendingWorkIsKnownEverywhere(t *testing.T) {
	for name, kind := range pendingKinds {
		t.Run(name+"/dev", func(t *testing.T) { kind.checkDev(t) })
		for move, do := range pendingMoves {
			t.Run(name+"/"+move, func(t *testing.T) {
				savepointWorld(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
					r := pendingRig{stateRig: newStateRig(w, kind.builder(1500*time.Millisecond)), kind: kind}
					r.first = r.run("a")
					produce(w, kind.input())
					if w.Wait(10 * time.Second); len(w.Read("out")) >= pendingKeys/2 {
						t.Fatalf("%d results before the %s, so little is pending", len(w.Read("out")), move)
					}
					do(r)
					produce(w, pendingLater())
					w.Wait(4 * time.Minute)
					got, want := make(map[string]int64), make(map[string]int64)
					for _, result := range w.Read("out") {
						got[string(result.Key)]++
					}
					for i := range pendingKeys {
						want[fmt.Sprint(i)] = 1
					}
					w.Same("results by key", got, want)
				})
			})
		}
	}
}

func (k pendingWork) checkDev(t *testing.T) {
	b := offlineBinary(t, k.builder(10*time.Millisecond))
	for _, r := range k.input() {
		b.stdin += fmt.Sprintf("{\"key\":%q,\"value\":\"x\",\"time\":%q}\n", r.Key, r.Timestamp.Format(time.RFC3339))
	}
	o, want := b.ok("dev").says(k.left), 0
	if k.waits != "" { // nothing but time is missing
		want = pendingKeys
	}
	if got := strings.Count(o.stdout, "\n"); got != want {
		t.Errorf("dev prints %d results, want %d:\n%s%s", got, want, o.stdout, o.stderr)
	}
}

func TestDevNamesNoTimerOfATaskWithoutRecords(t *testing.T) {
	kind := pendingKinds["periodic timers"]
	b := offlineBinary(t, kind.builder(0))
	b.stdin = `{"key":"k","value":"x","time":"2023-11-01T10:00:00Z"}`
	b.ok("dev", "--partitions", "2").says(kind.left)
}

// ticker sends a record each millisecond.
type ticker struct{}

func (ticker) Init(ctx *processor.Context[string, string]) error {
	ctx.Every(time.Millisecond, processor.WallTime, func(now time.Time) error {
		ctx.Forward(processor.Record[string, string]{Key: "later", Value: "x", Time: now})
		return nil
	})
	return nil
}

func (ticker) Process(ctx *processor.Context[string, string], r processor.Record[string, string]) error {
	ctx.Forward(r)
	return nil
}

func TestDevEndsAlthoughTimersKeepStartingCalls(t *testing.T) {
	kind := pendingWork{declare: func(in migrateStream, slow time.Duration) migrateStream {
		return pendingKinds["calls"].declare(in.Process("tick", func() ticker { return ticker{} }).Stream, slow)
	}}
	b := offlineBinary(t, kind.builder(time.Millisecond))
	b.stdin = `{"key":"k","value":"x"}`
	devPrints(b.ok("dev").says("End of input"), `out  "k"  "x"`)
}

func TestStatusSaysWhatWaitsForEventTime(t *testing.T) {
	for name, kind := range pendingKinds {
		t.Run(name, func(t *testing.T) {
			apptest.Run(t, map[string]int32{"in": 2, "out": 1}, func(w *apptest.World) {
				shop, server := binaryOf(w, "shop", kind.builder(0)).servingAt(w, 8001)
				defer server.Close()
				_, stop := shop.start("run")
				defer stop()
				if got := shop.status(0).Pending; len(got) > 0 {
					w.T.Errorf("before the first record: %v", got)
				}
				produce(w, kind.input()[:pendingKeys])
				w.Wait(10 * time.Second)
				got := shop.status(0).Pending
				if kind.left == "" || strings.Contains(kind.left, "wall clock") {
					if len(got) > 0 {
						w.T.Errorf("pending: %v, want nothing", got)
					}
					return
				}
				if len(got) != 1 || got[0].Tasks != 2 {
					w.T.Errorf("pending: %v, want one node with two tasks", got)
				}
				shop.ok("status").says("Nothing needs attention", "(2 tasks) "+strings.TrimPrefix(kind.left, "Node remind "))
			})
		})
	}
}
