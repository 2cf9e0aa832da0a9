//go:build scenarios

package starts

import (
	"context"
	"errors"
	"flag"
	"reflect"
	"slices"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
)

var changesInARow = flag.Int("changes", 1, "how many changes in a row precede the subsets; make starts has 2")

// forHistories calls visit before a first start, and after each sequence of up to depth changes
// that is not refused. Between two changes, all tasks run.
func forHistories(w *world, depth int, visit func(*world)) {
	visit(w)
	if depth == 0 {
		return
	}
	settled := w.settled()
	for _, c := range changes {
		next := settled.after(c)
		if next == nil {
			continue
		}
		_, refusal := next.then("try").start()
		if want := settled.mustBeRefused(c); (refusal != nil) != want {
			next.fail("the refusal is %v, but want one: %v", refusal, want)
		}
		if refusal == nil {
			forHistories(next, depth-1, visit)
		}
	}
}

func (w *world) mustStart() *instance {
	w.t.Helper()
	x, refusal := w.start()
	if refusal != nil {
		w.fail("the start is refused: %v", refusal)
	}
	return x
}

func (w *world) settled() *world {
	x := w.then("all tasks run").mustStart()
	x.settle()
	return x.world
}

// "make test" has single changes, and "make starts" all pairs. A growth follows each subset.
func TestStartIsTheSameWhicheverTasksCommitFirst(t *testing.T) {
	forShapes(t, func(w *world) { forHistories(w, *changesInARow, checkSubsets) })
}

func checkSubsets(w *world) {
	tasks, clocks := w.then("look").mustStart().tasks, w.storeClocks()
	want := make(map[taskID][]local.Offset) // the first commit of each task, if it is the only one
	for _, id := range tasks {
		x := w.then("only %s opens", id).mustStart()
		want[id] = x.offsetsOf(x.open(id))
		x.expectClocks(id, clocks, x.committed(id))
	}
	for subset := range 1 << len(tasks) {
		var early, late []taskID
		for i, id := range tasks {
			if subset>>i&1 == 1 {
				early = append(early, id)
			} else {
				late = append(late, id)
			}
		}
		for _, commits := range []bool{true, false} {
			first := w.then("%v open and run (commit again: %v)", early, commits).mustStart()
			for _, id := range early {
				t := first.open(id)
				first.run(t)
				if commits {
					first.commit(t)
				}
			}
			x := first.then("another instance starts").mustStart()
			x.expectBeginnings()
			x.expectCounts(early)
			if commits {
				x.expectSameFromSavepoint(early, late, clocks)
				x.expectGrowth(early)
			}
			for _, id := range late {
				if got := x.offsetsOf(x.open(id)); !slices.Equal(got, want[id]) {
					x.fail("task %s commits\n%v, but alone\n%v", id, got, want[id])
				}
			}
		}
	}
}

func (x *instance) offsetsOf(t *local.Task) (all []local.Offset) {
	for _, i := range t.Started {
		all = append(all, x.offsets[local.Partition{Topic: t.Sub.Inputs[i].Full(app), Number: t.Partition}])
	}
	return all
}

func (x *instance) committed(id taskID) []meta.Committed {
	all, err := x.group.Committed(id.sub, id.partition)
	x.ok(err)
	return all
}

// inputs returns the inputs that have the partition of a task.
func (x *instance) inputs(id taskID) []*graph.Input {
	return slices.DeleteFunc(slices.Clone(id.sub.Inputs), func(in *graph.Input) bool {
		return id.partition >= x.count(in.Full(app))
	})
}

// storeClocks returns the latest committed time of the stores that have one, by store and partition.
func (w *world) storeClocks() map[local.Partition]int64 {
	clocks := make(map[local.Partition]int64)
	for at, o := range w.offsets {
		m, err := meta.DecodeMeta(o.Metadata)
		w.ok(err)
		for _, d := range w.graph().Stores() {
			key, part := local.Partition{Topic: d.Name, Number: at.Number}, m.Part(meta.NameHash(d.Full()))
			if hasClock := d.TTL > 0 || d.Retention > 0; hasClock && part != nil && part.Left < 0 {
				clocks[key] = max(clocks[key], m.StoreTime(d))
			}
		}
	}
	return clocks
}

// expectClocks checks that some offsets of a task have the times that its stores had before.
func (x *instance) expectClocks(id taskID, clocks map[local.Partition]int64, offsets []meta.Committed) {
	for _, d := range id.sub.Stores {
		got := int64(0)
		for _, c := range offsets {
			got = max(got, c.Meta.StoreTime(d))
		}
		if want, ok := clocks[local.Partition{Topic: d.Name, Number: id.partition}]; ok && got != want {
			x.fail("store %s of task %s has the time %d, want %d", d.Name, id, got, want)
		}
	}
}

// expectBeginnings checks that start positions and loads hold for the partitions of the first start,
// and for no others.
func (x *instance) expectBeginnings() {
	for _, id := range x.tasks {
		for _, in := range x.inputs(id) {
			p := local.Partition{Topic: in.Full(app), Number: id.partition}
			if _, ok := x.offsets[p]; ok {
				continue
			}
			var next, loadEnd int64
			if n := x.firstCounts[p.Topic]; n == 0 || p.Number < n {
				next, loadEnd = x.beginning(p, in.Start), x.end(p)
			}
			got, err := x.starts.Input(x.t.Context(), id.sub, in, id.partition)
			if err != nil || got.Next != next || !got.IsNew {
				x.fail("%s begins at %d (%v), want %d", p, got.Next, err, next)
			}
			if end := got.Meta.LoadEnd(p.Number, x.end(p)); in.Load != graph.LoadsNothing && end != loadEnd {
				x.fail("%s is loaded up to %d, want %d", p, end, loadEnd)
			}
		}
	}
}

// expectCounts checks that the commit of any task shows the present partition count of its inputs.
func (x *instance) expectCounts(early []taskID) {
	for _, id := range early {
		for _, in := range x.inputs(id) {
			got, err := x.starts.RanWith(x.t.Context(), id.sub, in)
			if want := x.count(in.Full(app)); err != nil || got != want {
				x.fail("%s has run with %d partitions (%v), want %d", in.Name, got, err, want)
			}
		}
	}
}

// expectGrowth checks that an unfinished deploy changes nothing about a growth.
func (x *instance) expectGrowth(early []taskID) {
	if len(early) == 0 || x.mustBeRefused(grow) {
		return
	}
	x.after(grow).mustStart().expectBeginnings()
}

func (x *instance) expectSameFromSavepoint(early, late []taskID, clocks map[local.Partition]int64) {
	ctx, m := x.t.Context(), x.save()
	saved := m.Starts(x.graph(), func(_ context.Context, topic string, n int32, at graph.Start) (int64, error) {
		return x.beginning(local.Partition{Topic: topic, Number: n}, at), nil
	})
	handover, err := saved.Handover(ctx)
	x.ok(err)
	answers := func(starts *upgrade.Starts, id taskID) (all []any) {
		former, err := starts.Clocks(ctx, id.sub, id.partition)
		x.ok(err)
		for _, in := range x.inputs(id) {
			at, err := starts.Input(ctx, id.sub, in, id.partition)
			count, countErr := starts.RanWith(ctx, id.sub, in)
			x.ok(errors.Join(err, countErr))
			all = append(all, at, count)
		}
		return append(all, former)
	}
	for _, id := range late {
		if got, want := answers(saved, id), answers(x.starts, id); !reflect.DeepEqual(got, want) {
			x.fail("for task %s, the savepoint says\n%+v, and the group\n%+v", id, got, want)
		}
		// A restore needs a sign that this build has started.
		if !slices.ContainsFunc(early, func(other taskID) bool { return isWriterOrPeer(other.sub, id.sub) }) {
			continue
		}
		var restored []meta.Committed
		for _, in := range x.inputs(id) {
			c, err := handover.At(ctx, id.sub, in, id.partition, m.Topic(in.Full(app)).Records() == 0)
			x.ok(err)
			restored = append(restored, c)
		}
		x.expectClocks(id, clocks, restored)
	}
	x.expectStoresListed()
}

func isWriterOrPeer(s, of *graph.Sub) bool {
	return s == of || slices.ContainsFunc(s.Outputs, func(o *graph.Output) bool {
		return slices.ContainsFunc(of.Inputs, o.Feeds)
	})
}

// expectStoresListed checks that a savepoint would copy each store that has rows.
func (x *instance) expectStoresListed() {
	p := past{x.group.Past(), x.world}
	group, err := p.Group(x.t.Context())
	x.ok(err)
	inTransit := meta.Meta{Parts: upgrade.InTransit(x.graph(), app, group)}
	for _, d := range x.graph().Stores() {
		name := meta.NameHash(d.Full())
		isComplete := slices.ContainsFunc(group, func(o upgrade.Offset) bool {
			return o.Meta.Part(name) != nil && !o.Behind(o.Meta.Part(name))
		})
		hasRows, _ := p.HasRecords(x.t.Context(), graph.Changelog(app, d), nil)
		if hasRows && !isComplete && inTransit.Part(name) == nil {
			x.fail("no offset accounts for the rows of store %s", d.Name)
		}
	}
}

func TestDeletedOffsetsThatHaveFedStateAreRefused(t *testing.T) {
	forShapes(t, func(w *world) {
		forHistories(w, 2, func(w *world) {
			settled := w.settled()
			for _, s := range w.graph().Subs {
				for _, in := range s.Inputs {
					checkDeletions(settled, s, in)
				}
			}
		})
	})
}

func checkDeletions(w *world, s *graph.Sub, in *graph.Input) {
	expectRefusal := func(partitions ...int32) {
		next := w.then("delete the offsets of %s%v", in.Name, partitions)
		for _, n := range partitions {
			delete(next.offsets, local.Partition{Topic: in.Full(app), Number: n})
		}
		if _, refusal := next.start(); !errors.Is(refusal, upgrade.ErrMovedOffsets) {
			w.t.Errorf("%sthe refusal is %v", next.story, refusal)
		}
	}
	var all []int32
	for n := range w.count(in.Full(app)) {
		all = append(all, n)
		// Otherwise the partition passes for one whose task has yet to commit.
		if len(in.Stores) > 0 && !w.hasFormerInput(s) {
			expectRefusal(n)
		}
	}
	expectRefusal(all...)
}

// hasFormerInput reports whether a topic that s does not read has an offset that lists its stores.
func (w *world) hasFormerInput(s *graph.Sub) bool {
	for at, o := range w.offsets {
		m, err := meta.DecodeMeta(o.Metadata)
		w.ok(err)
		isRead := slices.ContainsFunc(s.Inputs, func(in *graph.Input) bool { return in.Full(app) == at.Topic })
		if !isRead && m.Part(meta.NameHash(s.Stores[0].Full())) != nil {
			return true
		}
	}
	return false
}
