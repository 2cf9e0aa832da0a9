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
	comesAgain := slices.ContainsFunc(n.upstream(), func(m *node) bool { return m.ttl > 0 || m.uses("Every") })
	isEmptied := n.has(holds) && !comesAgain
	return func(key string, t int64) bool { return isEmptied || t <= j.EndedAt-j.slack || isDue(key, t) }
}
