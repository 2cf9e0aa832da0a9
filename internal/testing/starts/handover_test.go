//go:build scenarios

package starts

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

func settledWorld(t *testing.T, declare func(*topology.Builder, build)) *world {
	return newWorld(t, &shape{declare: declare, graphs: make(map[build]*graph.Graph)}).settled()
}

func windows(s stream, name string) {
	s.GroupByKey().Windowed(window.Tumbling(time.Minute)).Reduce(name, last)
}

// midDeploy deploys the build with the Repartitions. Only the tasks that read "in" commit.
func (w *world) midDeploy() *instance {
	x := w.after(insert).mustStart()
	for _, id := range x.tasks {
		if id.sub.Inputs[0].Name == "in" {
			t := x.open(id)
			x.run(t)
			x.commit(t)
		}
	}
	return x
}

// handover returns the offset that a restore gets for the second task of a store.
func (w *world) handover(store string) (taskID, meta.Committed) {
	g := w.graph()
	s := g.Subs[slices.IndexFunc(g.Subs, func(s *graph.Sub) bool {
		return len(s.Stores) > 0 && s.Stores[0].Name == store
	})]
	m, in := w.save(), s.Inputs[0]
	handover, err := m.Starts(g, nil).Handover(w.t.Context())
	w.ok(err)
	c, err := handover.At(w.t.Context(), s, in, 1, m.Topic(in.Full(app)).Records() == 0)
	w.ok(err)
	return taskID{s, 1}, c
}

func (x *instance) expectHandover(store string, before *world) {
	id, c := x.handover(store)
	got, want := c.Meta.StoreTime(id.sub.Stores[0]), before.storeClocks()[local.Partition{Topic: store, Number: 1}]
	if got != want || want < epoch {
		x.fail("store %s has the time %d, want %d", store, got, want)
	}
}

func TestRestoredReaderHoldsTheWatermarksDownstream(t *testing.T) {
	x := settledWorld(t, func(b *topology.Builder, v build) {
		s := v.insert(source(b, "in"))
		windows(s, "windows")
		windows(s.Repartition("later"), "downstream")
	}).midDeploy()
	id, c := x.handover("windows")
	restored := c.Restored(meta.Restore{App: app, Sub: id.sub, Input: id.sub.Inputs[0],
		TopicID: func(string) (id [16]byte) { return id }})
	m, err := meta.DecodeMeta(restored.Encode())
	x.ok(err)
	if got := m.Marks.Get(meta.Hold.Of(id.sub.Outputs[0].Full(""))); got != meta.Some(-1) || !m.MayHaveTimers() {
		t.Errorf("got the hold %+v and timers: %v, want -1 and true", got, m.MayHaveTimers())
	}
}

func sideBySide(b *topology.Builder, v build) {
	windows(v.insert(source(b, "in")), "first")
	rows := source(b, "rows")
	if v.isInserted {
		rows = rows.Repartition("more")
	}
	windows(rows, "second")
}

func inARow(b *topology.Builder, v build) {
	s := v.insert(source(b, "in"))
	if v.isInserted {
		s = s.Repartition("more")
	}
	windows(s, "windows")
}

func TestHandoverCoversAllRepartitionsOfADeploy(t *testing.T) {
	before := settledWorld(t, sideBySide)
	x := before.midDeploy()
	x.expectHandover("first", before)
	x.expectHandover("second", before)
}

func TestStoreBehindTwoNewRepartitionsIsSaved(t *testing.T) {
	before := settledWorld(t, inARow)
	x := before.midDeploy()
	x.expectStoresListed()
	x.expectHandover("windows", before)
}

// A restore refuses a store that none of its inputs lists.
func TestHandoverLeavesOutAStoreOfAnotherInput(t *testing.T) {
	w := settledWorld(t, func(b *topology.Builder, v build) {
		with, without := source(b, "rows"), source(b, "in")
		if v.isInserted {
			with, without = without, with
		}
		windows(with, "windows")
		without.To(topic("out"))
	})
	delete(w.offsets, local.Partition{Topic: "in", Number: 1})
	if _, c := w.after(insert).handover("windows"); len(c.Meta.Parts) > 0 {
		t.Errorf("got the parts %+v, want none", c.Meta.Parts)
	}
}

// openReaders opens the tasks that read a topic.
func (x *instance) openReaders(topic string) (all []*local.Task) {
	for _, id := range x.tasks {
		if id.sub.Inputs[0].Name == topic {
			all = append(all, x.open(id))
		}
	}
	return all
}

// expectObstacles checks which stores `savepoint create` warns about.
func (w *world) expectObstacles(stores ...string) {
	w.t.Helper()
	got := w.save().Obstacles(w.graph())
	if !slices.EqualFunc(got, stores, func(why, store string) bool { return strings.Contains(why, "store "+store+" ") }) {
		w.fail("got the obstacles %q, want those of %q", got, stores)
	}
}

func TestIdleWritersHandOverTheirStores(t *testing.T) {
	before := settledWorld(t, sideBySide)
	x := before.midDeploy()
	for _, task := range x.openReaders("rows") {
		x.commit(task)
	}
	x.expectHandover("first", before)
	x.expectHandover("second", before)
	x.expectObstacles()
}

func TestCreateWarnsOfAStoreThatItsBuildCannotRestore(t *testing.T) {
	before := settledWorld(t, sideBySide)
	before.expectObstacles()
	before.after(insert).expectObstacles("first", "second")

	// Records that no commit covers look like those of a build that has fed both store and topic.
	x := before.midDeploy()
	for _, task := range x.openReaders("rows") {
		x.run(task)
	}
	x.expectObstacles("second")
}

func TestCreateDoesNotWarnOfARepartitionAfterAGrowth(t *testing.T) {
	settledWorld(t, sideBySide).after(grow).after(insert).expectObstacles()
}

func TestStaleStoreBehindAnOlderRepartitionIsNotSaved(t *testing.T) {
	w := settledWorld(t, func(b *topology.Builder, v build) {
		s := source(b, "in")
		old := s.Repartition("old")
		windows(old, "other")
		if v.isInserted {
			windows(v.insert(old), "stale")
		} else if !v.lacksSpare {
			windows(s, "stale")
		}
	}).after(removeInput).settled().after(insert)
	if _, refusal := w.start(); refusal == nil || !strings.Contains(refusal.Error(), `store "stale"`) {
		t.Errorf("the refusal is %v, want one of store stale", refusal)
	}
	group, err := (&local.Group{App: app, Graph: w.graph(), Offsets: w.offsets}).Past().Group(t.Context())
	w.ok(err)
	if parts := upgrade.InTransit(w.graph(), app, group); len(parts) > 0 {
		t.Errorf("got the parts %+v in transit, want none", parts)
	}
	if _, c := w.handover("stale"); len(c.Meta.Parts) > 0 {
		t.Errorf("got the parts %+v, want none", c.Meta.Parts)
	}
}

func TestReaderBehindTwoNewRepartitionsOpensAfterTheWriter(t *testing.T) {
	before := settledWorld(t, inARow)
	for _, hasMiddleRun := range []bool{false, true} {
		x := before.midDeploy()
		for _, id := range x.tasks {
			if in := id.sub.Inputs[0]; hasMiddleRun && in.Repartition && len(id.sub.Stores) == 0 {
				task := x.open(id)
				x.run(task)
				x.commit(task)
			}
		}
		id, _ := x.handover("windows")
		x.open(id)
		x.expectClocks(id, before.storeClocks(), x.committed(id))
	}
}

func TestSecondStartAcceptsAnyCommitsOfRepartitionsInARow(t *testing.T) {
	for name, downstream := range map[string]func(stream){
		"a store":        func(s stream) { windows(s, "windows") },
		"an older topic": func(s stream) { windows(s.Repartition("later"), "windows") },
	} {
		w := settledWorld(t, func(b *topology.Builder, v build) {
			s := v.insert(source(b, "in"))
			if v.isInserted {
				s = s.Repartition("more")
			}
			downstream(s)
		}).then("before %s", name).after(insert)
		// The readers of the older topic have their offsets already.
		tasks := slices.DeleteFunc(w.then("look").mustStart().tasks, func(id taskID) bool {
			return id.sub.Inputs[0].Name == "later"
		})
		for subset := range 1 << len(tasks) {
			for _, commits := range []bool{true, false} {
				x := w.then("%b of %v run (commit again: %v)", subset, tasks, commits).mustStart()
				x.runSubset(tasks, subset, commits)
				x.then("another instance starts").mustStart()
			}
		}
	}
}

// runSubset opens the tasks whose bits are set, and lets records go through as far as they can.
func (x *instance) runSubset(tasks []taskID, subset int, commits bool) {
	var open []*local.Task
	for i, id := range tasks {
		if subset>>i&1 == 1 {
			open = append(open, x.open(id))
		}
	}
	for range x.graph().Subs {
		for _, task := range open {
			x.run(task)
			if commits {
				x.commit(task)
			}
		}
	}
}
