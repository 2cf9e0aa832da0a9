package topology

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/state"
)

// sendEdit sends a row that was corrected from outside as an update of its table.
func sendEdit[K comparable, V any](w *wiring, from *typedNode[K, operator.Change[V]], key K, e state.Edit) {
	var c operator.Change[V]
	c.Old, c.HasOld = e.Old.(V)
	c.New, c.HasNew = e.New.(V)
	from.receive(w)(w.task.Current().Rec(), key, c)
}

// storedTables sets s.Tables, and returns the same tables.
func (b *Builder) storedTables(s *graph.Sub) map[string]*tableInfo {
	all := make(map[string]*tableInfo)
	s.Tables = make(map[string]graph.Table)
	for _, t := range b.tables {
		if t.stored() && slices.Contains(s.Nodes, t.node.run) {
			name := t.rows.decl.Name
			all[name] = t
			s.Tables[name] = graph.Table{Node: t.node.run, SendsOld: t.sendsOld, Subtracts: t.subtracts,
				IsDerived: t.parent != nil || t.sides != nil || t.boundedBy != nil || t.regroups}
		}
	}
	return all
}
