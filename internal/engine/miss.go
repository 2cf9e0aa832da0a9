package engine

import (
	"cmp"
	"slices"
	"sync/atomic"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// Misses counts the records for which one join finds no partner, for one cause. Other goroutines
// may call Count.
type Misses struct {
	Node  *graph.Node
	Cause string
	n     atomic.Int64
	drop  *Counter // nil if such records are sent on

	harmless bool
	from     *graph.Input // see Loss.Input
}

// Harmless says that a record without a partner is not lost, and returns m. In a join of two
// tables, for example, the result is sent once the partner comes.
func (m *Misses) Harmless() *Misses {
	m.harmless = true
	if m.drop != nil {
		m.drop.harmless = true
	}
	return m
}

// Count returns the number of these records.
func (m *Misses) Count() int64 { return m.n.Load() }

type missKey struct {
	node        *graph.Node
	cause, drop string
}

// Misses returns the counter of a join for a cause. Joins call it once, when they are built. drop
// is the reason for which the join drops such records; empty if it sends them on.
func (t *Context) Misses(n *graph.Node, cause, drop string) *Misses {
	key := missKey{n, cause, drop}
	m := t.misses[key]
	if m == nil {
		m = &Misses{Node: n, Cause: cause}
		if drop != "" {
			m.drop = t.Counter(n, drop)
		}
		t.misses[key] = m
	}
	return m
}

// Miss counts a record without a partner. If the join drops such records, Miss calls Drop.
func (t *Context) Miss(m *Misses, r *Rec) {
	m.n.Add(1)
	if r.Input >= 0 {
		m.from = t.Sub.Inputs[r.Input]
	}
	if t.env.Missed != nil {
		t.env.Missed(t.event(m.Node, m.Cause, r))
	}
	if m.drop != nil {
		t.Drop(m.drop, r)
	} else if m.Node.LooksUpRows && !t.current.IsRestoring() {
		t.openUnjoined++
	}
}

// AllMisses returns the counts of all joins of the task, sorted by name of the node and cause.
// Counts that differ only in the reason for the drop are added up.
func (t *Task) AllMisses() (out []MissCount) {
	for _, m := range t.misses {
		n := m.Count()
		if n == 0 {
			continue
		}
		same := func(c MissCount) bool { return c.Node == m.Node.Name && c.Cause == m.Cause }
		if i := slices.IndexFunc(out, same); i >= 0 {
			out[i].Count += n
			continue
		}
		out = append(out, MissCount{m.Node.Name, m.Cause, n})
	}
	slices.SortFunc(out, func(a, b MissCount) int {
		return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Cause, b.Cause))
	})
	return out
}

// MissCount is how many records of a join found no partner, for one cause.
type MissCount struct {
	Node, Cause string
	Count       int64
}
