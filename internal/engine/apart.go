package engine

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// isShared reports whether a processor may open the store to which an operator's time belongs.
func (t *Context) isShared(o *OperatorTime) bool {
	p, _ := t.task().owner(o.name)
	return p != nil && slices.ContainsFunc(t.Sub.Nodes, func(n *graph.Node) bool { return slices.Contains(n.Stores, p.store) })
}
