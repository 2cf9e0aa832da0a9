package reconcile

import (
	"hash/maphash"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/tools/diff"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
)

// Some doubts arise in single tasks, such as that of a quiet partition whose clock was nudged. They
// concern only the rows that these tasks can reach. A row of a store names its task. For the rows
// of a topic, one more recomputation finds the keys that the tasks read and write. Behind a
// repartition topic, any task can reach any row.

// raiseIn is raise for the task with a partition.
func (v *view) raiseIn(task int32, k *kind, n *graph.Node, args ...any) {
	d := v.raise(k, n, args...)
	if !slices.Contains(d.tasks, task) {
		d.tasks = append(d.tasks, task)
	}
}

// partitionsOf returns the partitions of a node's tasks.
func (f *facts) partitionsOf(n *graph.Node) (all []int32) {
	for _, in := range f.Sub[n].Inputs {
		for int32(len(all)) < f.counts[in.Full(f.Env.App)] {
			all = append(all, int32(len(all)))
		}
	}
	return all
}

// tasksOf returns the tasks of its node that a doubt concerns, unless it concerns all.
func (v *view) tasksOf(d *doubt) (tasks []int32, isForAll bool) {
	if !v.is(withLog) { // the rows of other comparisons do not tell their tasks
		return nil, true
	}
	all := v.partitionsOf(d.node)
	tasks = d.tasks
	if tasks == nil {
		tasks = all
	}
	isOfRows := d.kind == changedRows || d.kind == tooManyRows
	isOfTiming := d.kind == moreLosses && !v.leavesTimingOpen(v.upstream(d.node))
	if isOfRows || isOfTiming {
		tasks = slices.DeleteFunc(slices.Clone(tasks), func(task int32) bool { return v.isInOrderAt(d.node, task) })
	}
	return tasks, len(tasks) >= len(all)
}

// narrowToTasks makes a doubt about a target concern only what some tasks of a node can reach.
func (v *view) narrowToTasks(d *doubt, t *target, n *graph.Node, tasks []int32) {
	sub, concerns := v.Sub[n], d.concerns
	leavesTask := t.upstream.has(func(m *graph.Node) bool { return v.Input[m] != nil && v.upstream(m)[n] && m != n })
	if leavesTask {
		return
	}
	if t.store != nil {
		d.concerns = func(r diff.Row) bool {
			return (r.Partition == nil || slices.Contains(tasks, *r.Partition)) && concerns(r)
		}
		return
	}
	// Unless a task writes only keys that it has read, it may have added a record of any key. That
	// can replace the last value of another task, but takes none of its events away.
	hasReadKeys := v.Start == nil && !t.upstream.has(func(m *graph.Node) bool {
		isRepartition := v.Input[m] != nil && v.Input[m].IsInternal()
		return v.Sub[m] == sub && (m.Keys != graph.SameKeys || m.IsProcessor || isRepartition)
	})
	if !hasReadKeys && !t.HasEvents {
		return
	}
	v.keysOf.ask(sub, tasks)
	d.needsKeys = true
	d.concerns = func(r diff.Row) bool {
		mayBeAdded := !hasReadKeys && r.Want == nil
		return (mayBeAdded || v.keysOf.mayHave(sub, tasks, r)) && concerns(r)
	}
}

// needsKeys reports whether rows differ, and a doubt about some tasks is an excuse for any key.
func (t *tally) needsKeys() bool {
	return t.Unknown > 0 && slices.ContainsFunc(t.doubts, func(d doubt) bool { return d.needsKeys })
}

// taskKeys has the keys that some tasks read from the users' topics, or write to them.
type taskKeys struct {
	asked  map[subTask]bool
	hashes map[uint64]bool // nil until they are found, and if they do not fit into memory
}

type subTask struct {
	sub       *graph.Sub
	partition int32
}

func (t subTask) hashOf(r diff.Row) uint64 {
	type taskKey struct {
		subTask
		key string
	}
	return maphash.Comparable(hashSeed, taskKey{t, text.Plain(r.Key)})
}

// ask makes find look at some tasks.
func (k *taskKeys) ask(sub *graph.Sub, tasks []int32) {
	if k.asked == nil {
		k.asked = make(map[subTask]bool)
	}
	for _, partition := range tasks {
		k.asked[subTask{sub, partition}] = true
	}
}

// mayHave reports whether one of some tasks may have had the key of a row.
func (k *taskKeys) mayHave(sub *graph.Sub, tasks []int32, r diff.Row) bool {
	return k.hashes == nil || slices.ContainsFunc(tasks, func(partition int32) bool {
		return k.hashes[subTask{sub, partition}.hashOf(r)]
	})
}

// find recomputes a job's targets for the keys of the tasks.
func (k *taskKeys) find(j *job, v *view, o local.Order) error {
	hashes, room := make(map[uint64]bool), int(j.Memory/128)
	isWanted := func(task subTask) bool { return k.asked[task] && len(hashes) <= room }
	pass := recompute.Pass{Span: v.Span, Order: o}
	pass.Fetched = func(p local.Partition, recs []engine.Record) {
		in := j.inputs[p.Topic]
		if in == nil { // a global table
			return
		}
		task := subTask{j.Sub[in.Node], p.Number}
		topic, _ := j.catalog.Topic(p.Topic)
		for i := 0; i < len(recs) && isWanted(task); i++ {
			key, _ := topic.Key.JSON(recs[i].Key, recs[i].Headers...)
			hashes[task.hashOf(diff.Row{Key: key})] = true
		}
	}
	pass.Hooks.Wrote = func(sub *graph.Sub, partition int32, topic string, key []byte) {
		task := subTask{sub, partition}
		for _, t := range j.targets {
			if t.store == nil && t.log == topic && isWanted(task) {
				name, _ := t.key.JSON(key)
				hashes[task.hashOf(t.Plain(name))] = true
			}
		}
	}
	err := j.source.Replay(pass, func(r *recompute.Run) error { return r.Advance(j.lastGoal(v)) })
	if err == nil && len(hashes) <= room {
		k.hashes = hashes
	}
	return err
}
