package topology

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/state"
)

// Other operators with state refuse input that is partitioned in the wrong way. kolk cannot know by
// which keys a processor uses its stores, so such a program may be right, and says so with PerTask.

type perTaskOption struct{ processMark }

// PerTask declares that a processor does not need all records of a key in one task. For example,
// its stores hold a batch or partial sums, or its input has one partition. Without PerTask, Build
// refuses a processor with stores whose keys were changed without Repartition, and one whose inputs
// are not co-partitioned gets the notice split-state. The option changes nothing else, so a deploy
// that adds it keeps the state.
func PerTask() ProcessOption { return perTaskOption{} }

const orPerTask = "; if each task is meant to have its own state, add topology.PerTask()"

// checkKeys notes whether the processor n has state by key, and reports it if it gets new keys.
func (n *node) checkKeys(rekeyedBy *node, o settings) {
	n.hasKeyedState = len(n.stores) > 0 && !o.isPerTask
	if !n.hasKeyedState || rekeyedBy == nil {
		return
	}
	n.mistake("keys", fmt.Sprintf("it has stores, and the operator at %s may change its keys, so with several "+
		"partitions each task has only a part of a key's state", rekeyedBy.run.Place),
		"call Repartition before the processor, and rebuild the state that it has"+orPerTask+", which keeps the state")
}

// watchStores makes the checks of the processor n that need a task.
func (n *node) watchStores(w *wiring) {
	for _, d := range n.stores {
		users := slices.DeleteFunc(slices.Clone(n.b.nodes), func(x *node) bool { return !x.changes(d) })
		if n.hasKeyedState {
			n.checkCopartitioned(w, d, sourcesOf(users))
		}
		if problem := n.b.problemOfWrites(d); problem != "" {
			watchWrites(w, d, users, problem)
		}
	}
}

// checkCopartitioned gives a notice if the sources of a store put a key into different tasks.
func (n *node) checkCopartitioned(w *wiring, d *state.Decl, sources []*node) {
	env := w.task.Env()
	first := sources[0].topic.Full(env.App)
	for _, s := range sources[1:] {
		other, difference := s.topic.Full(env.App), ""
		x, y := sources[0].placedBy(), s.placedBy()
		hasOtherPartitioner := x.hasPartitioner != y.hasPartitioner || x.hash != y.hash
		switch a, b := env.Partitions(first), env.Partitions(other); {
		case a != b && min(a, b) > 0:
			difference = fmt.Sprintf("%d and %d partitions", a, b)
		case hasOtherPartitioner:
			difference = "different partitioners"
		default:
			continue
		}
		operator.Advise(w.task, notice.Notice{Kind: notice.SplitState, Node: n.run.Name, Store: d.Name,
			Subject: fmt.Sprintf("inputs of processor %s (%s)", n.run.Label(), n.run.Place),
			Problem: fmt.Sprintf("topics %s and %s share store %s but have %s, so equal keys reach different tasks",
				first, other, d.Name, difference),
			Remedy: "co-partition them, for example with Repartition and topology.Partitions" + orPerTask})
		return
	}
}

// problemOfWrites says what goes wrong if a processor writes to a store, or returns "".
func (b *Builder) problemOfWrites(d *state.Decl) string {
	for _, t := range b.tables {
		if t.rows == nil || t.rows.decl != d {
			continue
		}
		for _, n := range b.nodes {
			// Final results are read from the store, so they include such writes.
			if slices.Contains(n.parents, t.sends) && n.run.Sends != graph.Finals {
				return "the table does not send these changes to the operator at " + n.run.Place
			}
		}
		if t.rows.source != nil {
			return "the table is restored from its topic, which lacks these changes"
		}
	}
	return ""
}

// watchWrites gives a notice when a processor first writes to the store of a table.
func watchWrites(w *wiring, d *state.Decl, users []*node, problem string) {
	var names []string
	for _, n := range users {
		if n.run.IsProcessor {
			names = append(names, fmt.Sprintf("%s (%s)", n.run.Label(), n.run.Place))
		}
	}
	state.OnProcessorWrite(w.task.Stores().Named(d.Name), func() {
		operator.Advise(w.task, notice.Notice{Kind: notice.TableWrite, Store: d.Name, Subject: "writes to store " + d.Name,
			Problem: fmt.Sprintf("processor %s writes to it, but %s", strings.Join(names, " or "), problem),
			Remedy:  "send the updates and tombstones to the table's input instead"})
	})
}
