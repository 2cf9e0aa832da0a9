package engine

import (
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
)

// corrections lets a correction reach the groups of closed windows.
type corrections struct {
	isActive bool
	members  map[string]func(row state.Found, key []byte) // by store
	risks    map[*graph.Node]graph.ErasureRisks           // filled by the first erasure that needs them
}

// IsCorrecting reports whether the present update follows from a correction, and not from a record.
func (t *Context) IsCorrecting() bool { return t.corrections.isActive }

// SetCorrecting is for an operator that gets a correction through a repartition topic.
func (t *Context) SetCorrecting(is bool) { t.corrections.isActive = is }

// ErasesUnsent reports whether an erasure makes a node delete a row that it seems never to have
// sent. keepsRow is set if the node's input still has a row, as an aggregate of the erased key may.
func (t *Context) ErasesUnsent(n *graph.Node, keepsRow bool) bool {
	c := &t.corrections
	risks, isKnown := c.risks[n]
	if !isKnown {
		if c.risks == nil {
			c.risks = make(map[*graph.Node]graph.ErasureRisks)
		}
		risks = t.env.Plan.Graph().ErasureRisksOf(n)
		c.risks[n] = risks
	}
	// Another branch may just have written that row, and the delete would remove it.
	mayHitRightRow := keepsRow && risks.SharesOutput
	return !mayHitRightRow && !risks.CountsJoins
}

// OnMemberErased registers the function that EraseMember calls for each row of a store.
func (t *Context) OnMemberErased(store string, f func(row state.Found, key []byte)) {
	if t.corrections.members == nil {
		t.corrections.members = make(map[string]func(state.Found, []byte))
	}
	t.corrections.members[store] = f
}

// EraseMember is like Correct. It takes a key of the table upstream out of its groups. rows are
// those that state.Selection.AsMember has found.
func (t *Task) EraseMember(slot int, rows []state.Found, key []byte) error {
	leave := t.corrections.members[t.Sub.Stores[slot].Name]
	return t.correctWith(func() error {
		for _, row := range rows {
			t.current.BeginTimer(max(row.At, 0))
			t.current.Rec().IsErasure = true
			leave(row, key)
		}
		return nil
	})
}

// TimeOfNewRow returns the event time of a row that a correction adds; -1 if the task has none.
func (t *Task) TimeOfNewRow(slot int) int64 {
	// Nudges move the clock of a TTL past stream time. A row with that time could be expired already.
	if c := t.storeClocks[slot]; c != nil {
		return max(t.streamTime, *c.now)
	}
	return t.streamTime
}
