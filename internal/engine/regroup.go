package engine

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// A task that has read all its records does not hold a watermark back. But it may have open
// windows, whose results it sends with its next record. If these results are aggregated again, they
// would be late. So such a task commits when its next result is due, and the watermark waits for
// that.

// NoteDue returns the function to call before each commit for a node with Regroups. It sets the
// node's DueClock to the last stream time at which nothing upstream is due; to -1 if nothing waits.
func (t *Context) NoteDue(n *graph.Node) func() {
	clock, upstream := t.Clock(n.DueClock()), n.Upstream()
	note := func() {
		due := int64(Never)
		for _, p := range t.agenda.of(HeldResults) {
			if p.Time.Received() >= 0 && slices.Contains(upstream, p.Node) {
				due = min(due, p.Due())
			}
		}
		if *clock = max(due-1, 0); due == Never {
			*clock = -1
		}
	}
	// A partition that a savepoint has added has the clocks of another one, and maybe none of its
	// windows.
	t.OnBegin(func() error {
		committed := *clock
		if note(); *clock != committed {
			t.hasUncommitted = true
		}
		return nil
	})
	return note
}
