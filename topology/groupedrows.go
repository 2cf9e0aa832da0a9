package topology

import (
	"fmt"
	"math"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/store"
)

// groupedRows describes the rows of a grouped table, without their types.
type groupedRows struct {
	b       *Builder
	table   *tableInfo     // before GroupBy
	tracked []*graph.Topic // the repartition topics whose records need the header of their row

	contributions []*storeRef // one for each repartition topic
}

// key returns where a task has the key of the row that is being grouped.
func (x *groupedRows) key(w *wiring) *operator.RowKey {
	if w.built[x] == nil {
		w.built[x] = new(operator.RowKey)
	}
	return w.built[x].(*operator.RowKey)
}

// bound returns the bound of an aggregation. A TTL is at least that of the rows.
func (x *groupedRows) bound(name string, given store.Bound) store.Bound {
	limits, rows := limitsOf(given), longestTTL(x.table.boundingStores())
	if limits.TTL == 0 || limits.TTL >= rows || len(limits.Faults) > 0 {
		return given
	}
	x.b.notices = append(x.b.notices, notice.Notice{Kind: notice.RaisedTTL, Subject: "TTL of store " + name, Store: name,
		Problem: fmt.Sprintf("it is declared as %v, but entries stay for %v, as long as the rows of the grouped table",
			millis(limits.TTL), millis(rows)),
		Remedy: "declare the same TTL for the table and the aggregation"})
	if limits.Expected > 0 {
		return store.TTL(millis(rows)).Expect(limits.Expected)
	}
	return store.TTL(millis(rows))
}

// longestTTL returns the longest TTL of some stores, in ms; 0 if one has none.
func longestTTL(stores []*storeRef) int64 {
	var all []int64
	for _, s := range stores {
		if s.bounds != nil {
			all = append(all, longestTTL(s.bounds))
		} else {
			all = append(all, s.decl.TTL)
		}
	}
	if len(all) == 0 || slices.Contains(all, 0) {
		return 0
	}
	return slices.Max(all)
}

// limits returns the limits of a second store that has up to perRow entries for each row.
func (x *groupedRows) limits(name string, given store.Bound, perRow int64) state.Decl {
	limits := limitsOf(x.bound(name, given))
	limits.Expected = min(limits.Expected, math.MaxInt64/4/perRow) * perRow
	return limits
}

// namedRows returns the node behind a repartition topic whose records name their rows.
func namedRows[K comparable, V any](g *groupedTable[K, V], owner *state.Decl) *typedNode[K, operator.NamedRow[V]] {
	return addRowTopic(g, owner.Name, owner, operator.NamedRows[V],
		func(w *wiring, sink *node, send engine.Receive[K, operator.NamedRow[V]]) engine.Receive[K, operator.Change[V]] {
			return operator.NameRows(w.task, sink.run, g.rows.key(w), g.spans != nil, send)
		})
}

// tracker is the store in which an aggregation with a TTL notes its rows. It is nil without a TTL.
type tracker struct {
	second  *second
	entries *state.Decl // the store with the TTL
	topic   *graph.Topic
}

// addTracker returns the node that an aggregation follows. entries is the store with its TTL.
func addTracker[K comparable, V any](
	g *groupedTable[K, V], first *storeRef, entries *state.Decl, o settings,
) (*typedNode[K, operator.Change[V]], *tracker) {
	in := g.repartitioned(first.decl.Name, first.decl)
	if entries.TTL == 0 {
		return in, nil
	}
	layout := func() (string, any) { return "tracked", nil }
	x := &tracker{declareSecond(g.at.b, first, "-tracked-rows", state.Decl{}, layout), entries, in.topic}
	x.second.isAside = true
	x.second.decl.MayLag, g.rows.tracked = true, append(g.rows.tracked, in.topic)
	// The node takes no number, so that other nodes keep the names that earlier releases gave them.
	return addOwner(in, g.key, x.second, opMembers.named(x.second.decl.Name), settings{place: o.place}), x
}

// belongsTo makes the store one of the operator that main stands for.
func (x *tracker) belongsTo(main *node) {
	if x != nil {
		x.second.node.main = main
	}
}

// open returns nil for an aggregation without a TTL.
func (x *tracker) open(w *wiring) *operator.Tracker {
	if x == nil {
		return nil
	}
	return operator.NewTracker(w.task, x.second.decl.Name, x.entries, x.topic)
}
