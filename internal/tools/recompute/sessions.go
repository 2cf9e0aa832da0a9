package recompute

import (
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// cutSessions follows the sessions of a store that may depend on missing records. These are the
// ones that begin before a time. With a MaxLength, so are the next ones of their keys, until a key
// pauses: a missing record moves each place at which its session is split.
type cutSessions struct {
	startsBefore int64
	lastEnd      int64
	pause        int64            // the longest that a split session may have, with the grace
	ends         map[string]int64 // of the last such session, by key; nil without a MaxLength
}

func (r *Reach) newCutSessions(n *graph.Node) *cutSessions {
	cut := &cutSessions{startsBefore: r.Of(n).Starts().From, pause: r.graceOf(n)}
	// If all sessions are in doubt anyway, the map would only grow with every key.
	if r.StoreOf(n).SplitsSessions && cut.startsBefore != engine.Never {
		cut.ends = make(map[string]int64)
	}
	return cut
}

// note takes a session that the run has written.
func (c *cutSessions) note(key []byte, start, end int64) {
	before, hasCutOne := c.ends[string(key)]
	follows := hasCutOne && start <= span.Add(before, c.pause)
	if start >= c.startsBefore && !follows {
		return
	}
	c.lastEnd = max(c.lastEnd, end)
	if c.ends != nil {
		c.ends[string(key)] = max(before, end)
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
