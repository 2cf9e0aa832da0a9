package recompute

import (
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// cutSessions has the latest end of the sessions of a store that begin before a time, and so may
// lack records.
type cutSessions struct {
	startsBefore, lastEnd int64

	gap   int64  // see state.Decl.SplitGap
	split *Split // nil without a gap
}

// Split is about sessions with a MaxLength. A missing record moves each later split of its key's
// session, until that key pauses. A late record that bridges a pause is not followed.
type Split struct {
	Node *graph.Node
	// Until says how far each key with a cut session has gone without a pause.
	Until map[string]int64
	// GoesOn is set if such a key also has a session that begins after the cut.
	GoesOn bool
}

func (r *Reach) newCutSessions(n *graph.Node) *cutSessions {
	cut := &cutSessions{startsBefore: r.Of(n).Starts().From, gap: r.StoreOf(n).SplitGap}
	// If all sessions are in doubt anyway, the map would only grow with every key.
	if cut.gap > 0 && cut.startsBefore != engine.Never {
		cut.split = &Split{Node: n, Until: make(map[string]int64)}
	}
	return cut
}

// note takes a session that the run has written.
func (c *cutSessions) note(key []byte, start, end int64) {
	isCut := start < c.startsBefore
	if isCut {
		c.lastEnd = max(c.lastEnd, end)
	}
	if c.split == nil {
		return
	}
	before, hasCutOne := c.split.Until[string(key)]
	goesOn := !isCut && hasCutOne && start <= span.Add(before, c.gap)
	if isCut || goesOn {
		c.split.Until[string(key)] = max(before, end)
		c.split.GoesOn = c.split.GoesOn || goesOn
	}
}

func (r *Reach) watchSessions(h *local.Hooks) {
	all := make(map[*state.Decl]*cutSessions)
	for _, n := range r.nodes {
		if d := r.StoreOf(n); d.Layout.Form == state.BySession {
			all[d] = r.newCutSessions(n)
		}
	}
	if len(all) == 0 {
		return
	}
	r.sessions = all
	inner := h.Row
	h.Row = func(partition int32, d *state.Decl, key, value []byte, at int64) error {
		if cut := all[d]; cut != nil {
			owner, start, end, err := d.Split(key)
			if err == nil {
				cut.note(owner, start, end)
			}
		}
		if inner == nil {
			return nil
		}
		return inner(partition, d, key, value, at)
	}
}
