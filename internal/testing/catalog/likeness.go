//go:build scenarios

package catalog

import (
	"slices"
	"strings"
)

// A likeness says how the results of a node must agree with the reference.
type likeness int

const (
	unlike       likeness = iota // only the models judge them
	sameRows                     // each key ends with the same value
	sameResults                  // in any order
	sameSequence                 // for each key
)

// likeness has all that the oracle excuses with NewStrict.
func (j *judge) likeness(n *node, ref *reference) likeness {
	like := min(j.likenessInOrder(n, ref), n.likenessInAnyOrder())
	switch {
	case n.getsAnyEmptyGroups(func(m *node) likeness { return j.likeness(m, ref) }):
		return unlike
	case like == unlike || !j.getsSlowRecords(n):
		return like
	case j.isAlerted() || n.follows(j.mayDifferSilently):
		return unlike
	case n.out.isTable(): // its updates show the order of arrival
		return sameRows
	}
	return sameResults
}

// likenessInOrder is the likeness of a node whose records have all reached Kafka in time.
func (j *judge) likenessInOrder(n *node, ref *reference) likeness {
	isDecided := n.isDecided(ref)
	hasOtherUpdates := n.follows((*node).sendsAtCommits) || n.follows((*node).mayRepeatRows)
	switch {
	case !n.isTapped:
		return unlike
	case n.follows(j.mayFlush): // a cut-over sends throttled rows early
		return unlike
	case n.follows(j.awaitsNoSlowStream):
		return unlike
	case !isDecided && !n.out.isTable() && j.ignoresOrder(n, ref):
		return sameResults
	case !isDecided:
		return unlike
	case hasOtherUpdates && n.out.isTable():
		return sameRows
	case hasOtherUpdates:
		return unlike
	// If keys have changed, several tasks write each, so their topic has no order.
	case n.isRekeyed, n.uses("wall timers"), n.follows((*node).mixesDelays), n.follows((*node).mergesGrown):
		return sameResults
	case n.follows(ref.mixesUnsorted), n.follows(j.joinsSlowStream):
		return sameResults
	// A key that a growth has moved has two writers, until a repartition topic sorts its records.
	case n.mayBeReordered() && !n.out.isTable() && !n.isRemote:
		return sameResults
	}
	return sameSequence
}

// awaitsNoSlowStream reports whether rows from a repartition topic can overtake the records of a
// live stream that the join's own task reads. Only MaxIdle lets them wait for its producer.
func (j *judge) awaitsNoSlowStream(n *node) bool {
	hasSteadyDelays := j.isLive && !j.hasArrivals && j.Backlog < len(j.Bursts)-1
	isMixedLookUp := n.has(looksUp) && len(n.parents) > 1 && !n.parents[0].isRemote && n.parents[1].isRemote
	return hasSteadyDelays && j.MaxIdle == 0 && isMixedLookUp
}

// joinsSlowStream reports whether a left or outer join of streams has a live input that lags by
// more than MaxIdle. It sends a pair as soon as both records have come, but an unmatched record
// only when the slow input's watermark has passed it. So pairs can overtake unmatched records.
func (j *judge) joinsSlowStream(n *node) (does bool) {
	if !j.isLive || !n.makesPairs() || !n.has(holds) {
		return false
	}
	moments, upstream := j.moments(), n.upstream()
	j.eachRecord(func(source *node, burst int, r Record) {
		isSlow := burst > j.Backlog && ms(moments[burst]-r.Time) > j.MaxIdle
		does = does || isSlow && slices.Contains(upstream, source)
	})
	return does
}

// follows reports whether something is true of the node, or of one upstream.
func (n *node) follows(is func(*node) bool) bool { return slices.ContainsFunc(n.upstream(), is) }

// isDecided reports whether the log alone decides the results of a node.
func (n *node) isDecided(ref *reference) bool {
	return !n.follows(func(m *node) bool { return ref.excepted[m.output()] || m.goesByItsTask() })
}

// goesByItsTask reports whether the documentation of a node lets the other keys of its task change
// its results. MaxRecords counts them. And after a function that sets times back, a clock goes by
// its records and not by the log. So does the TTL of a table that such records look up.
func (n *node) goesByItsTask() bool {
	findsExpiringRows := n.has(looksUp) && len(n.parents) > 1 && n.parents[1].rowTTL > 0
	goesByTime := n.has(hasClock) || findsExpiringRows
	isSetBack := goesByTime && n.follows(func(m *node) bool { return m.has(shifts) })
	return n.uses("MaxRecords") || isSetBack
}

// sendsAtCommits reports whether the wall clock decides which updates of a table are left out.
func (n *node) sendsAtCommits() bool { return n.has(delays) && n.out.isTable() }

// mixesDelays reports whether results that were held, or have passed a user's topic, meet others
// here. Plan names only the nodes with state for that.
func (n *node) mixesDelays() bool {
	meets := len(n.leaders()) > 1 || len(n.parents) > 0 && n.crosses(0)
	return n.has(rereads) || meets && !n.out.isTable() && n.isDelayed()
}

// mixesUnsorted reports whether records that have passed a cycle meet those of another path or task
// at a node. They have no places in the log, and plan names only the nodes with state for that.
func (ref *reference) mixesUnsorted(n *node) bool {
	regroups := len(n.parents) > 0 && n.crosses(0) && n.parents[0].isRekeyed
	return ref.unsorted[n.output()] && (len(n.leaders()) > 1 || regroups)
}

// mergesGrown reports whether a merge has a grown input. Unless state needs equal counts, a key is
// then in several tasks.
func (n *node) mergesGrown() bool {
	return strings.HasSuffix(n.name, ".Merge") && n.follows((*node).grows)
}

// ignoresOrder reports whether a node gets the records of the reference, and has the same events or
// final results in whatever order they come. So windows downstream of held results are compared.
func (j *judge) ignoresOrder(n *node, ref *reference) bool {
	// Exceptions are known by output topic, so an aggregate without one only seems to be decided.
	if n.isDecided(ref) && !n.isOnlyFinal() {
		return !n.follows((*node).sendsAtCommits)
	}
	if n.isSource() || j.excepts(n) || n.goesByItsTask() {
		return false
	}
	takesUpdates := n.in[0].isTable() && n.name != "WindowTable.Final"
	readsState := n.has(looksUp|bounded) ||
		slices.Contains(kinds{aRanking, aWindowRanking, aGroupedWindowTable}, n.in[0]) ||
		slices.Contains([]string{"Stream.Deduplicate", "Stream.Sequence", "Windowed.CountDistinct"}, n.name) ||
		slices.ContainsFunc([]string{"time-outs", "store with a TTL", "Every"}, n.uses)
	// Order decides where a session is cut. The option is on the declaration, which has no results.
	cutsSessions := n.parents[0].uses("MaxLength")
	return !takesUpdates && !readsState && !cutsSessions &&
		!slices.ContainsFunc(n.parents, func(p *node) bool { return !j.ignoresOrder(p, ref) })
}

// resultsOf returns the reference's results of a node, with the bursts that make them due in any
// partition.
//
// A window is due once a partition that feeds it has passed its time. But entries expire, and
// timers fire, by all records of their task, such as the rows of a joined table. What they send can
// so be ahead of the window's sources. In the reference it closes the windows of all keys, and in
// an application at most those of its own task. The others wait for the sources. See
// TestExpiryAheadOfAStreamMakesNoWindowOfAnotherTaskDue.
func (j *judge) resultsOf(n *node, ref *reference) []result {
	results := slices.Clone(ref.results[n.output()])
	if j.partitions == 1 || j.CloseIdle > 0 {
		return results
	}
	for _, holder := range n.upstream() {
		if !holder.has(holds) {
			continue
		}
		updates, reached := ref.clockedBefore(holder), j.newestByBurst(holder)
		for i, r := range results {
			if r.burst < 0 {
				continue
			}
			ahead := int64(always)
			for _, u := range updates {
				if u.burst >= 0 && u.step <= r.step {
					ahead = max(ahead, u.Time)
				}
			}
			passedIn := slices.IndexFunc(reached, func(at int64) bool { return at >= ahead })
			if passedIn < 0 || passedIn > r.burst {
				results[i].burst = passedIn
			}
		}
	}
	return results
}

// clockedBefore returns the results of the nodes with a TTL or timers whose records reach a node.
func (ref *reference) clockedBefore(n *node) (all []result) {
	for _, p := range n.leaders() {
		if p.holder().ttl > 0 || p.hasTimers() {
			all = append(all, ref.results[p.output()]...)
		}
		all = append(all, ref.clockedBefore(p)...)
	}
	return all
}
