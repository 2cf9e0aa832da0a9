//go:build scenarios

package catalog

import (
	"regexp"
	"slices"

	"github.com/kolkstreams/kolk/topology"
)

var stillHolds = regexp.MustCompile(`operator "([^"]+)" still holds results that are due`)

// ExpectsAtEnd reports whether the end of the input may fail with an error in a build of the case.
// It may if results wait behind a TTL or a timer, which waits for a topic that the topology writes
// and that ends only after them. See TestEndMayFailOnlyBehindAClockThatWaitsForALaterTopic.
func (c *Case) ExpectsAtEnd(top *topology.Topology, err error) bool {
	if err == nil {
		return false
	}
	named := stillHolds.FindStringSubmatch(err.Error())
	return named != nil && c.waitsForLaterTopic(top, named[1])
}

// setsTimers reports whether the processors of a node may have timers of stream time.
func (c *Case) setsTimers(id string) bool {
	return slices.ContainsFunc(c.nodes, func(n *node) bool { return n.id == id && n.has(holds) })
}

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
// If the reference's end has failed, it lacks all that operators still held.
func (j *judge) mayComeFromLaterEnd(n *node, ref *reference, r rec) bool {
	if ref.lacksEnd {
		return n.follows(func(m *node) bool { return m.has(holds) })
	}
	// The reference's wall clock stops at its end. An application's goes on, as between a killed run
	// and the next. The model of the node still checks these results against its input.
	if j.EndedAt != 0 && n.uses("wall timers") {
		return true
	}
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
