package engine

import "slices"

// A task that has read all its records does not hold a watermark back. But it may have open
// windows, whose results it sends with its next record. If these results are aggregated again, they
// would be late. So such a task commits when its next result is due, and the watermark waits for
// that.

// DueClock returns the name of the clock that NoteDue sets for a node with Regroups, at or upstream
// of n. It is empty if there is no such node.
func (n *Node) DueClock() string {
	for isFound := false; n != nil; n = n.Parents[0] {
		if isFound = isFound || n.Regroups; isFound && n.WrittenStore != "" {
			return ":due:" + n.WrittenStore
		}
		if len(n.Parents) == 0 || n.WrittenStore != "" {
			break
		}
	}
	return ""
}

// NoteDue returns the function to call before each commit for a node with Regroups. It sets the
// node's DueClock to the last stream time at which nothing upstream is due; to -1 if nothing waits.
func (t *Task) NoteDue(n *Node) func() {
	clock, upstream := t.Clock(n.DueClock()), make(map[*Node]bool)
	n.addUpstream(upstream)
	note := func() {
		due := int64(noTimer)
		for _, p := range t.eventTimers {
			if upstream[p.Node] && p.Due != nil && p.Time.Received() >= 0 {
				due = min(due, p.Due())
			}
		}
		if *clock = max(due-1, 0); due == noTimer {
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

// GetsRegrouped reports whether a sub-topology reads the results of a node with Regroups. Its tasks
// cannot do without a watermark: nothing else tells them that a window has all its results.
func (g *Graph) GetsRegrouped(s *Sub) bool {
	for _, from := range g.Subs {
		for _, out := range from.Outputs {
			if slices.ContainsFunc(s.Inputs, out.Feeds) && out.Node.DueClock() != "" {
				return true
			}
		}
	}
	return false
}
