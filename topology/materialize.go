package topology

import (
	"reflect"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
)

// tableInfo has the facts from which Build decides whether a table is stored, and whether it sends
// the old values of its rows.
type tableInfo struct {
	node           *node      // writes its store
	sends          *node      // sends its updates: the same, except for a cogroup
	parent         *tableInfo // the table from which each row is computed; nil for sources, aggregates and joins
	rows           *storeRef  // the table's store, also if Build may decide not to use it
	isAlwaysStored bool       // the table is always stored
	skipsDeletes   bool       // uses old values to avoid needless deletes, if they need no new store
	onlyDelays     bool       // only delays the rows of its parent
	skipsUnchanged bool       // see Table.SkipUnchanged
	untilClosed    bool       // sends each window once, when it closes
	isWindowLists  bool       // see WindowRanking.Lists
	// A left or outer join of windowed tables cannot compute old values: the window may already
	// have expired on the other side.
	noOldValues bool

	sides     []*tableInfo     // the two tables of a join
	boundedBy []*tableInfo     // the tables that together have at least as many rows, if there is no parent
	addStore  func() *storeRef // declares a store if one is needed; may be nil

	lag deleteLag // of sessions and joins: see tableInfo.deleteLag

	regroups  bool // it is an aggregate of a grouped table
	subtracts bool // see graph.Table
	sendEdit  func(*wiring, state.Edit)

	keyType   reflect.Type   // nil for a windowed table
	followers []*groupedRows // whose rows are computed from its store: see operator.Follower

	tableNeeds
	passingNeeds
	sendsOld bool // the table sends old values
}

// tableNeeds says what other operators need from a table.
type tableNeeds struct {
	needsOld   bool // they need old values
	prefersOld bool // they use old values if these need no new store
	isLookedUp bool // they look up rows
	isJoined   bool // a join of tables looks up rows, and must find them as they were last sent
	// A join may find a row before the table has sent it. So it needs the delete of the row also if
	// the row was never sent.
	needsDeletes bool
	hasHandle    bool // the user has asked for the handle of its store
}

// decideTables decides for all tables whether they are stored and whether they send old values. As
// in Kafka Streams, a source table is stored only if something needs its rows. Unlike in Kafka
// Streams, the order of declaration does not matter.
func (b *Builder) decideTables() {
	for _, n := range b.nodes {
		n.tables = nil // an earlier Build may have set it
	}
	for _, t := range b.tables {
		t.passingNeeds = passingNeeds{}
		// A table with a TTL is always stored: the tables behind it need the deletes of expired
		// rows.
		t.isAlwaysStored = t.isAlwaysStored || t.rows != nil && t.rows.decl.TTL > 0
	}
	for _, t := range b.tables {
		if t.isJoined {
			t.keepSentRows()
		}
	}
	for _, t := range b.tables {
		if t.needsOld {
			t.sendOld()
		}
		if t.isLookedUp {
			for _, base := range t.bases() {
				base.makeStored()
			}
		}
		if t.hasHandle {
			t.isAlwaysStored = true
		}
	}
	for _, t := range b.tables {
		if t.skipsDeletes && t.parent.trySendOld() {
			t.sendsOld = true
		}
		if t.prefersOld {
			t.trySendOld()
		}
		t.sendsOld = t.sendsOld || t.stored() && t.skipsDeletes
		for i, side := range t.sides {
			if t.sides[1-i].readsStoreOf(side) {
				side.needDeletes()
			}
		}
	}
	for _, t := range b.tables {
		if t.stored() {
			t.rows.isUsed = true
			t.node.uses(t.rows.decl)
			if t.rows.source != nil {
				t.rows.source.tables = append(t.rows.source.tables, t.rows.decl)
			}
		}
	}
	for _, n := range b.nodes {
		for _, t := range n.lookupTables {
			for _, base := range t.bases() {
				n.reads(base.rows.decl)
			}
			n.run.Buffers = append(n.run.Buffers, t.buffers()...)
		}
	}
}

// buffers returns the nodes of Suppress and Throttle between t and the stores that have its rows.
func (t *tableInfo) buffers() (all []*graph.Node) {
	if t == nil || t.stored() {
		return nil
	}
	if t.onlyDelays && t.sends.run.Holds == graph.UntilEventTime {
		all = append(all, t.sends.run)
	}
	for _, side := range t.sides {
		all = append(all, side.buffers()...)
	}
	return append(all, t.parent.buffers()...)
}

func (t *tableInfo) stored() bool { return t.rows != nil && t.isAlwaysStored }

// computesOld reports whether t computes the old values of its rows from old values of the tables
// before it.
func (t *tableInfo) computesOld() bool { return t.sendsOld && !t.stored() }

// mayStore reports whether Stored may give the table a store called name. If not, it reports a
// fault.
func (t *tableInfo) mayStore(name string, o settings) bool {
	problem, remedy := "", ""
	switch {
	case t.rows != nil:
		problem, remedy = "the table has a store already, "+t.rows.decl.Name, "use Store to have its handle"
	case t.onlyDelays:
		problem, remedy = "what holds back updates only delays the rows of a table", "call Stored on the table before it"
	case t.skipsUnchanged:
		problem, remedy = "SkipUnchanged has the same rows as the table before it", "call Stored on the table before it"
	default:
		t.node.run.OnDrop = append(t.node.run.OnDrop, o.onDrop...)
		return true
	}
	t.node.b.faults.add(len(t.node.b.nodes), name, problem, remedy, o.place)
	return false
}

// makeStored makes t a stored table.
func (t *tableInfo) makeStored() {
	if t.rows == nil && t.addStore != nil {
		t.rows = t.addStore()
	}
	t.isAlwaysStored = true
}

// keepSentRows makes sure that a join can find the rows of t as they were last sent. A table that
// delays updates needs old values for this.
func (t *tableInfo) keepSentRows() {
	if t.stored() {
		return
	}
	if t.onlyDelays {
		t.parent.needsOld = true
	}
	if t.parent != nil {
		t.parent.keepSentRows()
	}
	for _, side := range t.sides {
		side.keepSentRows()
	}
}

// sendOld makes t send old values. Tables before it are stored if this is necessary.
func (t *tableInfo) sendOld() {
	switch {
	case t.sendsOld:
		return
	case t.stored():
	case t.parent != nil:
		t.parent.sendOld()
	case t.sides != nil:
		if t.noOldValues {
			t.node.fault("the old values of its rows cannot be worked out: when a row changes, its window may have expired "+
				"on the other side", "store its rows: call Stored with a name on the join")
		} else if t.readsAheadByFirstInputs() {
			t.node.fault("the old values of its rows cannot be worked out: its sides change at different times, as one comes "+
				"from the other, or waits for a commit", "store its rows: call Stored with a name on the join")
		}
		for _, side := range t.sides {
			side.sendOld()
		}
	default:
		t.makeStored()
	}
	t.sendsOld = true
}

// trySendOld makes t send old values if no additional store is needed. It reports whether t sends
// them.
func (t *tableInfo) trySendOld() bool {
	switch {
	case t.sendsOld:
	case t.stored():
		t.sendsOld = true
	case t.parent != nil:
		t.sendsOld = t.parent.trySendOld()
	case t.sides != nil && !t.noOldValues && !t.readsAhead():
		t.sendsOld = t.sides[0].trySendOld() && t.sides[1].trySendOld()
	}
	return t.sendsOld
}

// bases returns the tables whose stores are read to find a row of t.
func (t *tableInfo) bases() []*tableInfo {
	switch {
	case t.stored():
	case t.parent != nil:
		return t.parent.bases()
	case t.sides != nil:
		return slices.Concat(t.sides[0].bases(), t.sides[1].bases())
	}
	return []*tableInfo{t}
}

// readsAhead reports whether one side of a join may be ahead of what it has sent. Then an update of
// the other side finds a row that the join does not know yet. There are two causes: both sides read
// the same store, or one side delays its updates.
func (t *tableInfo) readsAhead() bool {
	for i, side := range t.sides {
		if side.isDelayed() || side.readsStoreOf(t.sides[1-i]) {
			return true
		}
	}
	return false
}

// readsAheadByFirstInputs is readsAhead if only the first input of a cogroup counts.
func (t *tableInfo) readsAheadByFirstInputs() bool {
	for i, side := range t.sides {
		isBefore := func(base *tableInfo) bool { return side.node.isAfter(base.node) }
		if side.isDelayed() || slices.ContainsFunc(t.sides[1-i].bases(), isBefore) {
			return true
		}
	}
	return false
}

// readsStoreOf reports whether t comes from a store that is read to find a row of other.
func (t *tableInfo) readsStoreOf(other *tableInfo) bool {
	return slices.ContainsFunc(other.bases(), func(base *tableInfo) bool { return t.comesFrom(base.node) })
}

// comesFrom reports whether records of a node can cause updates of t, by any input of a cogroup.
func (t *tableInfo) comesFrom(n *node) bool {
	return slices.Contains(graph.Walk(func(n *node) []*node { return n.parents }, t.sends), n)
}

// needDeletes sets needsDeletes for t and the tables before it, as far as they may be ahead. The
// other side of a join comes from the same store as t.
//
// Example: t is rows.Throttle(...).Filter(...), and the other side is rows. A new row reaches the
// other side first, and the join finds it in t, because Throttle does not hold it yet. Then the row
// changes, and Filter does not let it pass. Filter has never sent the row. Without a delete, the
// joined row would stay for ever.
func (t *tableInfo) needDeletes() {
	if !t.isAheadOfUpdates() {
		return
	}
	t.needsDeletes = true
	if t.parent != nil {
		t.parent.needDeletes()
	}
	for _, side := range t.sides {
		side.needDeletes()
	}
}

// mayForgetRows reports whether t can have sent a row that its state does not show. This happens
// under at-least-once if a task dies after it sends the row and before it stores it. The next owner
// may then merge that update with a later one. A SkipUnchanged may be the only reason for a store,
// and no filter must lose a delete because of that store.
func (t *tableInfo) mayForgetRows(w *wiring) bool {
	before := func(n *node) []*node {
		all := slices.Clone(n.parents)
		for _, read := range n.lookupTables { // as the left table of a foreign-key join
			all = append(all, read.sends)
		}
		return all
	}
	forgets := func(n *node) bool {
		mayMergeOthers := n.mergesUpdates && w.task.Env().KeepsAborted
		return mayMergeOthers || n.compared != nil && n.compared.mayDifferFromSent(w)
	}
	return slices.ContainsFunc(graph.Walk(before, t.sends), forgets)
}

// sendsAllDeletes reports whether t sends the delete of a row that it does not know to have sent.
//
//go:noinline
func (t *tableInfo) sendsAllDeletes(w *wiring) bool { return t.needsDeletes || t.mayForgetRows(w) }

// isAheadOfUpdates reports whether a lookup can find a row of t that t never sends.
func (t *tableInfo) isAheadOfUpdates() bool {
	switch {
	case t.stored():
		return false
	case t.parent != nil:
		return t.onlyDelays || t.parent.isAheadOfUpdates()
	}
	return t.keepsSentRows() || slices.ContainsFunc(t.sides, (*tableInfo).isAheadOfUpdates)
}

// isDelayed reports whether updates are delayed between the stores and t.
func (t *tableInfo) isDelayed() bool {
	switch {
	case t.stored():
		return false
	case t.onlyDelays:
		return true
	case t.parent != nil:
		return t.parent.isDelayed()
	}
	return slices.ContainsFunc(t.sides, (*tableInfo).isDelayed)
}

// isHeldBack reports whether t may get updates of windows that have closed, because an operator
// holds them back.
func (t *tableInfo) isHeldBack() bool {
	for ; t != nil && !t.untilClosed; t = t.parent {
		if t.onlyDelays || t.isWindowLists || slices.ContainsFunc(t.sides, (*tableInfo).isHeldBack) {
			return true
		}
	}
	return false
}

// boundingStores returns the stores that together have at least as many rows as t.
func (t *tableInfo) boundingStores() (out []*storeRef) {
	switch {
	case t.parent != nil:
		return t.parent.boundingStores()
	case t.boundedBy != nil:
		for _, x := range t.boundedBy {
			out = append(out, x.boundingStores()...)
		}
	case t.rows != nil:
		out = append(out, t.rows)
	}
	return out
}
