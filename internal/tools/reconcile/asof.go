package reconcile

import (
	"hash/maphash"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/processor"
)

// Under ordering, the rows up to a record's time come before the record. If InOrder or a timer
// delays the record, timing decides which later rows come first too. That changes the row of a
// JoinAsOf in only two cases:
//
//   - A row is backdated: it follows a newer one in its partition, and so may come before or after
//     a delayed record of its time.
//   - Later rows have moved the history past the record. The join then finds the right row or none,
//     so a miss shows it: here, or in the application's totals.
//
// A join without these is covered.

// asOfJoins watches the JoinAsOf nodes of an ordered topology, and their tables.
type asOfJoins struct {
	tables     map[string]*versionedInput // by topic
	oldestMiss map[string]int64           // by node: the event time of a record without a row
}

// versionedInput is the topic of a versioned table.
type versionedInput struct {
	*text.Topic
	joins    []*graph.Node
	disorder int64           // see graph.Sorting
	reached  map[int32]int64 // the largest event time, by partition
	newest   int64           // of all partitions
	// keys has the hashes of the keys so far. It is nil if they are not all known.
	keys map[uint64]bool
	room int

	hasBackdatedRow    bool
	hasBackdatedChange bool // such a row may have replaced another
}

func (v *view) newAsOfJoins(tables map[string]*tableInput) asOfJoins {
	all := asOfJoins{tables: make(map[string]*versionedInput), oldestMiss: make(map[string]int64)}
	if !v.graph.IsOrdered || !v.is(withLog) {
		return all
	}
	for topic, t := range tables {
		joins := slices.DeleteFunc(slices.Clone(t.joins), func(n *graph.Node) bool { return !n.JoinsAsOf })
		if len(joins) == 0 {
			continue
		}
		in := &versionedInput{joins: joins, disorder: v.inputs[topic].Disorder, reached: make(map[int32]int64)}
		if v.Start == nil {
			in.keys, in.room = make(map[uint64]bool), int(v.Memory/256)/len(tables)
		}
		in.Topic, _ = v.catalog.Topic(topic)
		for n := range v.counts[topic] {
			in.reached[n] = v.atStart[local.Partition{Topic: topic, Number: n}].Meta.PartitionTime
			in.newest = max(in.newest, in.reached[n])
		}
		all.tables[topic] = in
	}
	return all
}

// seeRow sees the records of joined tables.
func (a *asOfJoins) seeRow(p local.Partition, r *engine.Record) {
	in := a.tables[p.Topic]
	if in == nil {
		return
	}
	at, err := in.EventTime(r)
	if err != nil { // no task has made a row of it
		return
	}
	// Even the same value may replace a row: a backdated one falls between two earlier values.
	key := maphash.Bytes(hashSeed, r.Key)
	mayReplace := in.keys == nil || in.keys[key]
	if len(in.keys) < in.room && in.keys != nil {
		in.keys[key] = true
	} else {
		in.keys = nil
	}
	// Within the delay, a topic that sorts has put the row in its place.
	if at < in.reached[p.Number]-in.disorder {
		in.hasBackdatedRow, in.hasBackdatedChange = true, in.hasBackdatedChange || mayReplace
	}
	in.reached[p.Number], in.newest = max(in.reached[p.Number], at), max(in.newest, at)
}

// seeMiss sees the records for which a join finds no partner.
func (a *asOfJoins) seeMiss(d drops.Drop) {
	oldest, hasMissed := a.oldestMiss[d.Node]
	if d.Reason != string(processor.NullKey) && (!hasMissed || d.Time < oldest) {
		a.oldestMiss[d.Node] = d.Time
	}
}

// coveredJoins returns the joins whose records have found the same rows at any delay. The
// recomputation must be at its end.
func (w *witness) coveredJoins() nodes {
	covered := make(nodes)
	for _, in := range w.asOf.tables {
		for _, n := range in.joins {
			oldest, hasMissed := w.asOf.oldestMiss[n.Name]
			isBeforeHistory := oldest < in.newest-w.historyOf(n)
			mayHaveHadRow := hasMissed && (isBeforeHistory || in.hasBackdatedRow)
			covered[n] = !in.hasBackdatedChange && !mayHaveHadRow && !w.mayHaveMissedMore(n)
		}
	}
	return covered
}

// historyOf returns the history of a JoinAsOf's table, in ms.
func (f *facts) historyOf(join *graph.Node) int64 {
	return f.StoreOf(f.Writers[join.Lookups[0]][0]).Retention
}

// mayHaveMissedMore reports whether a join may have found fewer rows in the application.
func (v *view) mayHaveMissedMore(join *graph.Node) bool {
	committed := v.byTask(v.after)
	return slices.ContainsFunc(v.lost, func(t taskLosses) bool {
		if t.sub == v.Sub[join] && hasLeftOutRemarks(committed[t.id]) {
			return true
		}
		return slices.ContainsFunc(t.losses, func(l drops.Loss) bool {
			return l.Node == join && v.hasLostMore(committed[t.id], t, l)
		})
	})
}
