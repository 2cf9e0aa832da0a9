package topology

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator"
)

// Each branch gets its own decoded value, so that a change in place reaches no other. The last
// branch has the original. The others copy as late as they can, so a record that a filter drops or
// a sink writes costs nothing. What a function has made is not copied: it may point to a large
// catalogue, or be compared by address.

// harmless are the operators with one parent that neither change a value nor hold it.
var harmless = slices.Concat(valueReaders, []*op{opSink, opRelay, opKeyFilter, opToTable, opTableFilter, opToStream,
	opUpdates, opCount})

// needsOwnValues reports whether n may change the values that it gets, or hold them while another
// branch does.
func (n *node) needsOwnValues() bool {
	combines := func(x *node) bool { return x.run.Holds != graph.HoldsNothing && slices.Contains(x.parents, n) }
	if n.op == opKeyFilter { // with HotKeys, the user's function runs in the sink behind it
		return slices.ContainsFunc(n.b.nodes, combines)
	}
	return !slices.Contains(harmless, n.op)
}

// buildChild returns the engine.Receive of the child of p with the index i.
func (p *outlet) buildChild(w *wiring, i int) any {
	c, isLast := p.children[i], i == len(p.children)-1
	isShared := w.isShared || !isLast && p.node.sendsDecoded()
	copies := isShared && c.node.needsOwnValues()
	var receive any
	w.sharing(isShared && !copies, func() { receive = c.build(w) })
	if !copies {
		return receive
	}
	return operator.CopyValues(p.types.newPort(), receive)
}

// buildReceivers builds the streams and tables of a source, which are branches too.
func (s *topicSource) buildReceivers(w *wiring, port *operator.Port, value operator.Codec) []operator.Receiver {
	all := make([]operator.Receiver, len(s.receivers))
	for i, take := range s.receivers {
		w.sharing(i < len(all)-1, func() { all[i] = take(w, port, value) })
	}
	return all
}

// sharing calls build for operators whose values a later branch gets too, or does not get.
func (w *wiring) sharing(isShared bool, build func()) {
	outer := w.isShared
	w.isShared = isShared
	build()
	w.isShared = outer
}
