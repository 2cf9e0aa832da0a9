package topology

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator"
)

// valueReaders are the operators that show a value to a function, and pass it on as unchanged.
var valueReaders = []*op{opFilter, opFilterRecord, opPeek, opSelectKey, opBranch, opDeduplicate}

// fanOut returns the engine.Receive that calls the children of p. In topologytest and dev, it also
// reports values that are changed in place.
func (p *outlet) fanOut(w *wiring, port *operator.Port, children []operator.Child) any {
	watch := operator.NewValueWatch(w.task, p.run, p.types.value.Elem(), p.types.newPort)
	if watch == nil {
		return port.FanOut(children)
	}
	var nodes []*graph.Node
	for _, c := range p.children {
		nodes = append(nodes, c.node.run)
	}
	for i, c := range p.children {
		if c.node.onlyReads {
			children[i].Receive = watch.Enter(w.fingerprintAt(c.node), children[i].Receive)
		}
		if !p.node.sendsDecoded() {
			children[i].Receive = watch.Branch(nodes, i, children[i].Receive)
		}
	}
	all := port.FanOut(children)
	switch {
	case p.run.SendsSeveral, p.run.Holds != graph.HoldsNothing:
		return watch.Repeats(all)
	case p.onlyReads:
		return watch.Leave(p.run, w.fingerprintAt(p.node), all)
	case slices.ContainsFunc(p.parents, func(n *node) bool { return n.run.Splits }):
		return watch.Leave(p.parents[0].run, w.fingerprintAt(p.parents[0]), all)
	}
	return all
}

// hasStoredValues reports whether the values of t are those of a store, and not computed from them.
func (t *tableInfo) hasStoredValues() bool {
	keepsValues := t.skipsDeletes || t.skipsUnchanged // it filters or delays
	return t.stored() || keepsValues && t.parent.hasStoredValues()
}

// fingerprintAt returns the variable for the fingerprint of the value that has entered a node.
func (w *wiring) fingerprintAt(n *node) *uint64 {
	type of struct{ reader *node }
	if w.built[of{n}] == nil {
		w.built[of{n}] = new(uint64)
	}
	return w.built[of{n}].(*uint64)
}
