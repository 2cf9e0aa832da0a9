package topology

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/serde"
)

// One update of a stored table can reach both sides of a join: one side reads its rows, and it
// feeds an aggregate on the other. Old values that the join computes would then count twice, and an
// expired row would come back. See operator.Passing.
//
// Build asks for a store on most joins that would compute such old values. The releases have
// accepted the others, and a new store would lack their rows. So they get operator.SentRows.

// passingNeeds says what joins need to know of the updates of a stored table.
type passingNeeds struct {
	isWatched bool
	watchers  []func(*wiring) any // return an operator.Watcher
}

// watchUpdates tells the tables before a join what it needs to know. watcher returns its SentRows.
func (t *tableInfo) watchUpdates(watcher func(*wiring) any) {
	bases := slices.Concat(t.sides[0].bases(), t.sides[1].bases())
	for i, side := range t.sides {
		other := t.sides[1-i]
		for _, base := range side.bases() {
			hasTTL := base.rows != nil && base.rows.decl.TTL > 0
			if hasTTL && other.comesFrom(base.sends) && !slices.Contains(other.bases(), base) {
				base.isWatched = true
			}
		}
	}
	if t.keepsSentRows() {
		for _, base := range bases {
			base.isWatched, base.watchers = true, append(base.watchers, watcher)
		}
	}
}

func (t *tableInfo) keepsSentRows() bool { return t.computesOld() && t.readsAhead() }

// passingOf returns the update that a table is sending in a task; nil if no join needs to know it.
//
//go:noinline
func passingOf[K comparable, V any](w *wiring, of *tableInfo) *operator.Passing[K, V] {
	if !of.isWatched {
		return nil
	}
	key := &of.passingNeeds
	if w.built[key] == nil {
		w.built[key] = &operator.Passing[K, V]{}
	}
	return w.built[key].(*operator.Passing[K, V])
}

// notePassing lets a table note the updates that it sends. keys is as rowKeys.
//
//go:noinline
func notePassing[K comparable, V any](
	at *typedNode[K, operator.Change[V]], of *tableInfo, keys func(*wiring) serde.Serde[K],
) {
	if at.around != nil {
		return // the table is a view of the one that has the outlet
	}
	at.around = func(w *wiring, next any) any {
		next = followed(w, of, next.(engine.Receive[K, operator.Change[V]]))
		p := passingOf[K, V](w, of)
		if p == nil {
			return next
		}
		p.Keys = keys(w)
		for _, watcher := range of.watchers {
			p.Joins = append(p.Joins, watcher(w).(operator.Watcher[K]))
		}
		return p.Send(next.(engine.Receive[K, operator.Change[V]]))
	}
}

// withPassing corrects the lookup of a table, if it is made for a join of tables.
func withPassing[K comparable, V any](w *wiring, of *tableInfo, rows operator.Lookup[K, V]) operator.Lookup[K, V] {
	if !of.isWatched || !w.asSent {
		return rows
	}
	return passingOf[K, V](w, of).Lookup(w.task, rows, func() serde.Serde[V] {
		d := of.rows.decl
		if len(d.ValueSerdes) != 1 {
			return nil // its rows have another form
		}
		s, ok := d.ValueSerdes[0].(serde.Serde[V])
		if !ok {
			return nil
		}
		use := serde.Owns
		if d.Source != "" {
			use = serde.Copies
		}
		return bindAt(w, s, graph.LogTopic(w.task.Env().App, d), false, use)
	})
}

// sentRows returns the rows that a join keeps in a task while an update passes.
func (m *tableJoin[K, V, V2, R]) sentRows(w *wiring) *operator.SentRows[K, R] {
	if w.built[m] == nil {
		w.built[m] = &operator.SentRows[K, R]{Rows: side[K, R]{lookup: m.lookup}.partner(w)}
	}
	return w.built[m].(*operator.SentRows[K, R])
}
