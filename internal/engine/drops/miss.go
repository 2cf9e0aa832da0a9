package drops

import (
	"cmp"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// Misses counts the records for which one join finds no match, for one cause.
type Misses struct {
	owner *Counters
	node  *Node
	cause string
	count int64
	drop  *Counter // nil if such records are sent on

	isHarmless bool
	from       *graph.Input // see Loss.Input
}

type missKey struct {
	node        *graph.Node
	cause, drop string
}

// Misses returns the counter of a join for a cause. Joins call it once, when they are built. drop
// is the reason for which the join drops such records; empty if it sends them on.
func (s *Counters) Misses(n *graph.Node, cause, drop string) *Misses {
	key := missKey{n, cause, drop}
	if m := s.misses[key]; m != nil {
		return m
	}
	m := &Misses{owner: s, node: s.Node(n), cause: cause}
	if drop != "" {
		m.drop = s.Of(n, drop)
	}
	s.misses[key] = m
	return m
}

// Harmless says that a record without a match is not lost, and returns m. In a join of two tables,
// for example, the result is sent once the other row comes.
func (m *Misses) Harmless() *Misses {
	m.isHarmless = true
	if m.drop != nil {
		m.drop.isHarmless = true
	}
	return m
}

// Miss counts a record without a match. If the join drops such records, Miss calls Drop.
func (m *Misses) Miss(r *current.Rec) {
	s := m.owner
	m.count++
	if r.Input >= 0 {
		m.from = s.config.Sub.Inputs[r.Input]
	}
	if s.config.Missed != nil {
		s.config.Missed(s.describe(m.node.decl, m.cause, r))
	}
	if m.drop != nil {
		m.drop.Drop(r)
	} else if m.node.decl.LooksUpRows && !s.config.Current.IsRestoring() {
		s.openUnjoined++
	}
}

// MissCount is how many records of a join found no match, for one cause.
type MissCount struct {
	Node, Cause string
	Count       int64
}

// AllMisses returns the counts of all joins of the task, sorted by name of the node and cause.
// Counts that differ only in the reason for the drop are added up.
func (s *Counters) AllMisses() (out []MissCount) {
	for _, m := range s.misses {
		if m.count == 0 {
			continue
		}
		isSame := func(c MissCount) bool { return c.Node == m.node.decl.Name && c.Cause == m.cause }
		if i := slices.IndexFunc(out, isSame); i >= 0 {
			out[i].Count += m.count
		} else {
			out = append(out, MissCount{m.node.decl.Name, m.cause, m.count})
		}
	}
	slices.SortFunc(out, func(a, b MissCount) int {
		return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Cause, b.Cause))
	})
	return out
}
