package topology

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator"
)

// SkipUnchanged leaves out the updates that do not change their row. To reduce each row to the
// fields that matter downstream, write MapValues(f).Stored(name).SkipUnchanged().
//
// It has no store of its own, but needs the old values of rows. So a table from a topic or a
// stream, and the result of a foreign-key join, are then stored, as for Changes.
//
// Values are compared by their content, without a serde: also private fields, and what pointers,
// maps and slices refer to. NaN equals itself. Except for []byte, a nil slice or map equals an
// empty one. Times are equal if they have the same moment and zone offset. A value with a function,
// a channel, a lock or a cycle always counts as changed. So does one that the store's serde rounds.
// A field that this serde drops counts as having been zero.
//
// A skipped update does not advance stream time, and renews no timestamp or TTL downstream. The TTL
// of the table itself is renewed, and its expiry is sent. A join looks rows up in the table before
// SkipUnchanged, and so finds the time of their latest update. A store or sink that you add later
// gets a row only at its next change; to send each row at its next update, deploy without
// SkipUnchanged for a while. Write the result to a compacted topic, because retention would delete
// the rows that never change.
//
// No change is lost in a crash. But an update that fails downstream and is skipped counts as sent.
// After you restore a savepoint, rows are compared with the restored state and not with the output,
// so run reconcile if you have also changed the code.
//
// Some updates are sent although they change nothing: deletes, corrections, and replayed dead
// letters. Downstream of OnCommit, Throttle or Suppress, only deletes are. Where the old value may
// not be the last one sent, a task skips only what it has itself sent, and remembers at least
// 100,000 rows for that. So it skips a second delete, and sends each row's first update:
//
//   - with kolk.AtLeastOnce, or SourceIsChangelog
//   - downstream of OnCommit, Throttle or Suppress
//   - if a processor has the table's store
//   - if a deploy has added that store, or given it a new store.Version
//
// A MapValues or Filter before SkipUnchanged computes the old value anew. So after a deploy that
// changes its function, a row keeps the former result downstream until it changes. To have the next
// update send it, call Stored before SkipUnchanged from the start, or deploy without SkipUnchanged.
//
// Build rejects SkipUnchanged on a VersionedTable, and JoinTableWithin or Stored on its result.
// Except with NewUnordered, it also rejects it after a function that is not Stored, and before a
// GroupBy whose aggregate has a TTL.
func (t Table[K, V]) SkipUnchanged(opts ...NodeOption) Table[K, V] {
	if t.t == nil {
		return t
	}
	from, o := t.t, gather(t.t.at.b, opts)
	out := add[K, operator.Change[V]](from.at.b, from.at.b.number(opSkipUnchanged, o), o, from.at.node)
	to := newTable(out, from.key, from.value, tableInfo{parent: from.info, skipsUnchanged: true})
	// The bytes of an input value are not passed on: they may have fields that are not compared.
	to.fromKey, to.kept.lookup = from.fromKey, from.lookup
	to.info.attachSkipUnchanged((*outlet)(from.at), (*outlet)(out))
	return Table[K, V]{to}
}

// attachSkipUnchanged adds the operator of t between two outlets.
//
//go:noinline
func (t *tableInfo) attachSkipUnchanged(from, out *outlet) {
	t.parent.needsOld = true
	from.attach(t.node, func(w *wiring) any {
		isInDoubt := t.node.run.HasUnsureOld || t.mayForgetRows(w)
		return operator.SkipUnchanged(w.task, from.types.newPort(), isInDoubt, out.receive(w))
	})
	t.node.b.later = append(t.node.b.later, func() {
		t.checkSkipUnchanged()
		// A buffer hides that an update is a replayed dead letter, whose old value was never sent.
		t.node.run.HasUnsureOld = t.isDelayed()
		if !t.isDelayed() { // else it compares with what it has itself sent
			t.node.run.RecomputedBy = t.parent.unstoredFunction()
		}
		for _, base := range t.bases() {
			base.sends.compared = base
			base.sends.run.HasUnsureOld = base.mayChangeSilently()
		}
	})
}

// unstoredFunction returns the nearest node that computes the old rows of t anew, or nil.
func (t *tableInfo) unstoredFunction() *graph.Node {
	for t.skipsUnchanged {
		t = t.parent
	}
	if t.stored() || t.parent == nil && t.sides == nil {
		return nil
	}
	return t.node.run
}

// checkSkipUnchanged reports the operators that need every update of t.
func (t *tableInfo) checkSkipUnchanged() {
	if v := t.versions(); v != "" {
		t.node.fault("it would skip updates of the versioned table "+v+", and each update changes the past at its own time",
			"declare "+v+" as a plain table, without versions")
	}
	if t.needsDeletes {
		t.node.fault("a join can find rows that it never sends, because the other side comes from the same table, "+
			"and gets its updates earlier", "call SkipUnchanged on the result of the join instead")
	}
	for _, n := range t.node.b.nodes {
		if slices.Contains(n.awaits.skippers(), t) {
			n.fault("its records wait for updates of a table, which the SkipUnchanged at "+t.node.run.Place+" may leave out",
				"join the table before SkipUnchanged")
		}
	}
}

// skippers returns the results of SkipUnchanged between t and the stores that have its rows. If
// there is one, a row of t can get a later time without an update. t may be nil.
func (t *tableInfo) skippers() (all []*tableInfo) {
	if t == nil || t.stored() {
		return nil
	}
	if t.skipsUnchanged {
		all = append(all, t)
	}
	for _, side := range t.sides {
		all = append(all, side.skippers()...)
	}
	return append(all, t.parent.skippers()...)
}

// mayChangeSilently reports whether the store of t can change without an update. A processor may
// write it. A restore from the source lacks a row if compaction has left only an unread record.
func (t *tableInfo) mayChangeSilently() bool {
	mayWrite := func(n *node) bool { return n.run.IsProcessor && n.changes(t.rows.decl) }
	return t.rows.source != nil || slices.ContainsFunc(t.node.b.nodes, mayWrite)
}

// mayDifferFromSent reports whether the store of t may have other rows than t has last sent.
func (t *tableInfo) mayDifferFromSent(w *wiring) bool {
	return t.sends.run.HasUnsureOld || w.task.Env().KeepsAborted || operator.LacksRecords(w.task, t.rows.decl.Name)
}
