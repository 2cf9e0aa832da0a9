package topology

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// No function of a stream can take a tombstone. So it goes around them, from its source straight to
// the nodes that keep a row for its key: a ToTable, or the sink of a compacted topic. That keeps
// the order of the key's records, because no operator on the way may hold one back.

// tombstoneWays is the part of a node for that.
type tombstoneWays struct {
	// hasTombstones is set for the source of a stream whose serde has no value for null.
	hasTombstones bool
	// takeTombstones returns the operator that deletes the key to which key points, or nil. It is
	// set for the nodes at which a tombstone can end.
	takeTombstones func(w *wiring, key any, isFiltered bool) func(*engine.Rec)
	tombstoneEnds  []tombstoneEnd // of a source
}

// tombstoneEnd is a node that gets the tombstones of a source.
type tombstoneEnd struct {
	*node
	isFiltered bool // the node may never have had the key
}

// passage says which records of a source come to a node, at once and with their keys.
type passage uint8

const (
	noRecords passage = iota
	someRecords
	allRecords
)

// passes returns the passage through n alone.
func (n *node) passes() passage {
	switch n.op {
	case opPeek, opMapValues, opMapFixedKey, opMerge, opRelay, opKeyFilter:
		return allRecords
	case opFilter, opFilterRecord, opBranch, opFlatMapValues:
		return someRecords
	}
	switch {
	case !n.joinsGlobal():
		return noRecords
	case n.op == opLeftJoin:
		return allRecords
	}
	return someRecords
}

// routeTombstones sets the tombstoneEnds of all sources. Call it before decideTables.
func (b *Builder) routeTombstones() {
	if b.strict == nil {
		return
	}
	sent := make(map[*node]map[*node]passage) // what a node passes on, by source
	for _, n := range b.nodes {
		n.tombstoneEnds = nil // an earlier Build may have set them
		sent[n] = make(map[*node]passage)
		if n.hasTombstones {
			sent[n][n] = n.passageInto(sent[n.from])
		}
		got := make(map[*node]passage)
		for _, parent := range n.parents {
			for src, p := range sent[parent] {
				got[src] = max(got[src], p)
			}
		}
		for src, p := range got {
			sent[n][src] = min(p, n.passes())
			if p != noRecords && n.takeTombstones != nil {
				src.tombstoneEnds = append(src.tombstoneEnds, tombstoneEnd{n, p == someRecords})
			}
		}
	}
	for _, n := range b.nodes {
		for _, end := range n.tombstoneEnds {
			end.storeIfFiltered()
		}
	}
}

// passageInto returns the passage of a source's own tombstones. written is what the sink of its
// repartition topic gets. A tombstone in that topic does not say which source it is from.
func (n *node) passageInto(written map[*node]passage) passage {
	if n.from == nil || n.origin != nil {
		return allRecords
	}
	least := noRecords
	for _, p := range written {
		if p != noRecords && (least == noRecords || p < least) {
			least = p
		}
	}
	return least
}

// storeIfFiltered stores a table that must know its keys, or an output would learn those that the
// filter has kept from it.
func (e tombstoneEnd) storeIfFiltered() {
	if !e.isFiltered || e.op != opToTable {
		return
	}
	sendersOfDeletes := func(n *node) []*node {
		if n.run.DropsDeletes {
			return nil
		}
		return n.parents
	}
	writesDeletes := func(n *node) bool {
		return n.kind == sinkNode && slices.Contains(graph.Walk(sendersOfDeletes, n), e.node)
	}
	if slices.ContainsFunc(e.b.nodes, writesDeletes) {
		e.b.tables[slices.IndexFunc(e.b.tables, func(t *tableInfo) bool { return t.node == e.node })].makeStored()
	}
}

// isOpen reports whether the end takes tombstones. Only the brokers know whether a topic has rows
// or events. isCompacted is nil if none has rows.
func (e tombstoneEnd) isOpen(isCompacted func(topic string) bool) bool {
	switch {
	case e.kind != sinkNode:
		return true
	case e.topic.Repartition:
		return slices.ContainsFunc(e.b.nodes, func(n *node) bool {
			return n.from == e.node && n.passesTombstones(isCompacted)
		})
	}
	return !e.isFiltered && isCompacted != nil && isCompacted(e.topic.Name)
}

// passesTombstones reports whether the streams of a source have any use for its tombstones.
func (n *node) passesTombstones(isCompacted func(topic string) bool) bool {
	return slices.ContainsFunc(n.tombstoneEnds, func(e tombstoneEnd) bool { return e.isOpen(isCompacted) })
}

// wireTombstones returns the operator.Receiver.Delete of a source, which decodes keys into key.
func (n *node) wireTombstones(w *wiring, key any) func(*engine.Rec) {
	var ends []*graph.Node
	var takers []func(*engine.Rec)
	for _, e := range n.tombstoneEnds {
		if !e.isOpen(w.task.Env().IsCompacted) {
			continue
		}
		if take := e.takeTombstones(w, key, e.isFiltered); take != nil {
			ends, takers = append(ends, e.run), append(takers, take)
		}
	}
	if takers == nil {
		return nil
	}
	return func(r *engine.Rec) {
		for i, take := range takers {
			if !r.Reentry.Skips(n.run, ends[i]) {
				take(r)
			}
		}
	}
}
