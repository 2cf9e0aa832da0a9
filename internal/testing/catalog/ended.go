//go:build scenarios

package catalog

import "slices"

// orAtEnd adds to a dueTest what the end of the input has made due: all that the node held back,
// unless expiry or a periodic timer may have caused it.
func (j *judge) orAtEnd(n *node, isDue func(key string, t int64) bool) func(string, int64) bool {
	if j.EndedAt == 0 {
		return isDue
	}
	// The end fires no timer of the wall clock, so the records that it releases upstream stay here.
	// The verdict before the end has demanded all others.
	if n.uses("wall timers") {
		return func(string, int64) bool { return false }
	}
	isEmptied := n.has(holds) && !n.follows((*node).isPeriodic)
	return func(key string, t int64) bool { return isEmptied || t <= j.EndedAt-j.slack || isDue(key, t) }
}

// isPeriodic reports whether the node has work that the end of the input does not wait for.
func (n *node) isPeriodic() bool { return n.ttl > 0 || n.uses("Every") }

// isDueAtEnd reports whether a result must have come that the reference has sent only at the end
// of the input. Held results decide how far event time advances there. If the log does not decide
// those, the application may stop before an expiry or a periodic timer that the reference reaches.
func (j *judge) isDueAtEnd(n *node, ref *reference, r result) bool {
	if j.EndedAt == 0 {
		return false
	}
	return j.isEndDecided(ref) || r.Time <= j.EndedAt || !n.follows((*node).isPeriodic)
}

// mayComeFromLaterEnd reports whether a result that the reference lacks can come from an expiry or
// a periodic timer that only the application's end of the input has reached. Time advances for the
// whole application, so also for the final windows of an extra, which the reference does not have.
func (j *judge) mayComeFromLaterEnd(n *node, ref *reference, r rec) bool {
	mayEndLater := !j.isEndDecided(ref) || slices.ContainsFunc(j.Extras, Extra.SendsFinals)
	reached := j.Case.newest
	for _, sent := range ref.results[n.output()] {
		reached = max(reached, sent.Time)
	}
	isPastReference := reached < r.time && r.time <= j.EndedAt
	return mayEndLater && isPastReference && n.follows((*node).isPeriodic)
}

// isEndDecided reports whether the log decides all results that the nodes of the case hold.
func (j *judge) isEndDecided(ref *reference) bool {
	return !slices.ContainsFunc(j.nodes, func(m *node) bool { return m.has(holds) && !m.isDecided(ref) })
}
