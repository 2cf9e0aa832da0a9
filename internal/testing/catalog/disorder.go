//go:build scenarios

package catalog

import (
	"bytes"
	"slices"
	"strings"
	"time"
)

// This file has the inputs whose partitions are out of order within the delay, and says where that
// may show. It goes by what the manual promises, and does not ask which inputs Build has sorted.

// The options of sources and groupings that bear on order.
const (
	disorder         = "disorder" // several producers write each partition
	inLogOrder       = "InLogOrder"
	timedByTimestamp = "TimedByTimestamp"
	anyOrder         = "AnyOrder"
)

// addDisorder gives most timed sources several producers. Call it after all other choices.
func (d *drawing) addDisorder() {
	d.tryEach(func(c *choice) { c.disorder = d.maxDelay.Milliseconds() })
}

// sortPast declares a delay for a strict topology whose input will be long past, so that Build
// sorts its timed sources.
func (d *drawing) sortPast() {
	if !d.isStrict || !d.choices[0].isTimed {
		return
	}
	d.maxDelay = 2 * time.Second
	d.addDisorder()
}

// pastDisorder returns the time of a record in a case of sortPast, in place of t. No record is
// further behind in its partition than the delay, or older than one of an earlier burst.
func (w *writer) pastDisorder(n *node, p int, t int64) int64 {
	earliest := w.newest[n.first+p]
	if n.hasDisorder() {
		longest := n.disorder - arrivalMargin
		t, earliest = t-oneOf(w.Rand, 0, 0, grid, longest), earliest-longest
	}
	return max(t, earliest, w.floor+1)
}

// chooseTiming offers the options by which a source tells when its events have happened.
func (n *node) chooseTiming(offer func(option string, isTaken bool, t traits)) {
	// The Kafka timestamp of a wrong date is right.
	offer(timedByTimestamp, n.disorder > 0 && n.badInput != WrongClock && n.chance(timedByTimestamp, 4), 0)
	offer("TimedBy", !n.uses(timedByTimestamp), 0)
	if n.disorder == 0 {
		return
	}
	offer(inLogOrder, n.chance(inLogOrder, 8), 0)
	isInOrder := n.uses(inLogOrder) || n.uses("SourceIsChangelog") || n.isSlow() ||
		n.out == aVersioned && slices.ContainsFunc(n.children, readsPlainly)
	offer(disorder, !isInOrder && !n.chance("one producer", 8), 0)
}

func (n *node) hasDisorder() bool { return n.uses(disorder) }

// writeDisorder draws the records of a partition with several producers. Each keeps to the delay.
func (w *arrivalWriter) writeDisorder(n *node, p int, times []int64) {
	producers := []producer{{}, {lag: w.longest}, {retries: true}, w.drawProducer(n)}
	for _, at := range times {
		if w.IntN(4) == 0 { // most records of a sparse partition are too far apart to swap
			times = append(times, at+oneOf[int64](w.Rand, 0, 1, 200, grid))
		}
	}
	w.Shuffle(len(times), func(i, k int) { times[i], times[k] = times[k], times[i] })
	for _, at := range times {
		arrival := max(liveEpoch, w.arrivalOf(at, oneOf(w.Rand, producers...)))
		w.put(w.burstAt(arrival), n, p, oneOf(w.Rand, n.hotKey(p), w.keyIn(n, p)), at)
	}
}

// withoutTie returns the first time from t on that no other partition has, if an operator of the
// case sorts disorder by waiting. It leaves records of the same time in their order of arrival, and
// kolk promises none for those of different partitions.
func (w *writer) withoutTie(n *node, p int, t int64) int64 {
	sortsDisorder := func(m *node) bool { return m.has(sorts) && m.follows((*node).hasDisorder) }
	if !slices.ContainsFunc(w.nodes, sortsDisorder) {
		return t
	}
	ties := func(r Record) bool { return r.Time == t && (r.Topic != n.input() || int(r.Partition) != p) }
	for slices.ContainsFunc(w.written, ties) {
		t++
	}
	return t
}

// withoutOvertakenRows leaves out of a log each row of a table that comes after a later offset of
// its key. So the table ends with the last row of its topic.
func withoutOvertakenRows(log []logged) []logged {
	type row struct {
		table *node
		key   string
	}
	taken := map[row]int{}
	return slices.DeleteFunc(log, func(x logged) bool {
		if x.source.out != aTable || !x.source.hasDisorder() {
			return false
		}
		r := row{x.source, string(x.Key)}
		taken[r] = max(taken[r], x.index)
		return x.index < taken[r]
	})
}

// repeatOvertakenNewest sends the newest row of a table's partition again if it is overtaken. Its
// time counts although the table skips it, and withoutOvertakenRows would take that time from the
// reference. TestSkippedRowStillMovesEventTime has that case.
func (w *writer) repeatOvertakenNewest() {
	w.eachPartition(func(n *node, p int) {
		if n.out != aTable || !n.hasDisorder() {
			return
		}
		var newest Record
		lastBurst, isOvertaken := 0, false
		w.eachRecord(func(source *node, burst int, r Record) {
			switch {
			case source != n || int(r.Partition) != p:
				return
			case r.Time >= newest.Time:
				newest, isOvertaken = r, false
			case bytes.Equal(r.Key, newest.Key):
				isOvertaken = true
			}
			lastBurst = burst
		})
		if isOvertaken {
			w.put(&w.Bursts[lastBurst], n, p, string(newest.Key), newest.Time)
		}
	})
}

// groupings returns the nodes that have grouped the records of an aggregate of streams.
func (n *node) groupings() (all []*node) {
	for _, p := range n.parents {
		switch {
		case p.out == aGrouped:
			all = append(all, p)
		case !p.out.isWritable():
			all = append(all, p.groupings()...)
		}
	}
	return all
}

// feedsOnlyFunctions reports whether a grouping feeds only counts and aggregates with user
// functions. AnyOrder declares those functions commutative.
func (n *node) feedsOnlyFunctions() bool {
	return !slices.ContainsFunc(n.children, func(m *node) bool {
		return m.keepsMembers() || !m.out.isWritable() && !m.feedsOnlyFunctions()
	})
}

// keepsMembers reports whether a node is a ranking or a distinct aggregate.
func (n *node) keepsMembers() bool {
	return n.out == aRanking || n.out == aWindowRanking || strings.HasSuffix(n.name, "Distinct")
}

// isAggregate reports whether a node has the state of a grouping.
func (n *node) isAggregate() bool {
	return n.hasState() && !n.has(closes) && !n.isSource() && !n.in[0].isWritable()
}

// commutes reports whether a node is a count, or an aggregate that is declared to take any order.
func (n *node) commutes() bool {
	if !n.isAggregate() || n.ttl > 0 || n.windows.longest > 0 {
		return false
	}
	isCount := strings.HasSuffix(n.name, ".Count") || n.name == "Grouped.WithoutValues"
	waits := func(g *node) bool { return !g.uses(anyOrder) && !g.uses("HotKeys") }
	groupings := n.groupings()
	return isCount || groupings != nil && !slices.ContainsFunc(groupings, waits)
}

// needsOrder reports whether a node must get the events of its streams in time order.
func (n *node) needsOrder() bool {
	isListed := slices.Contains([]string{"Stream.Sequence", "Stream.Deduplicate", "Stream.ToTable"}, n.name)
	hasFunction := !n.keepsMembers() || strings.HasSuffix(n.name, "AggregateDistinct")
	aggregatesEvents := n.isAggregate() && n.groupings() != nil && hasFunction && !n.commutes()
	joinsCurrentRows := n.has(looksUp) && n.in[1] == aTable // JoinAsOf finds its rows in any order
	return isListed || aggregatesEvents || joinsCurrentRows || n.isProcessor() || n.ttl > 0
}

// updatesMatter reports whether state downstream depends on the updates of a table, and not only on
// its last rows.
func (n *node) updatesMatter() bool {
	return slices.ContainsFunc(n.children, func(m *node) bool {
		switch {
		case m.needsOrder():
			return true
		case m.has(closes | rereads):
			return false
		case m.out == aStream, m.out == aWindowStream:
			// The updates of a topic's table are its log, unless an operator needs them in time order.
			isCombined := m.follows((*node).isAggregate) || m.follows((*node).joinsTablesByKey)
			return m.feedsNeedOfOrder() || isCombined && m.feeds((*node).hasState)
		}
		return m.updatesMatter()
	})
}

func (n *node) joinsTablesByKey() bool {
	return slices.Contains([]string{"Table.Join", "Table.LeftJoin", "Table.OuterJoin"}, n.name)
}

// feedsNeedOfOrder reports whether a node downstream needs order, and no InOrder gives it that.
func (n *node) feedsNeedOfOrder() bool {
	return slices.ContainsFunc(n.children, func(m *node) bool {
		endsNeed := m.has(rereads) || m.name == "Stream.InOrder" && m.waitsOutDisorder()
		return m.needsOrder() || !endsNeed && m.feedsNeedOfOrder()
	})
}

// feeds reports whether something is true of a node downstream, short of a topic of the user.
func (n *node) feeds(is func(*node) bool) bool {
	return slices.ContainsFunc(n.children, func(m *node) bool { return is(m) || !m.has(rereads) && m.feeds(is) })
}

func (n *node) hasState() bool { return n.has(hasClock | bounded) }

// waitsOutDisorder reports whether a node sorts all its records. It sends one at once that is later
// than its wait, and leaves the pairs of a join that have the same time in their order of arrival.
func (n *node) waitsOutDisorder() bool {
	outlastsWait := func(m *node) bool { return m.hasDisorder() && m.disorder > n.grace }
	return n.has(sorts) && !n.follows(outlastsWait) && !n.follows((*node).makesPairs)
}

// takesAnyOrder reports whether a node may get its records in the order in which they arrive, since
// nothing depends on that order but the sequence of results and the intermediate updates of tables.
func (n *node) takesAnyOrder() bool {
	isStream := n.out == aStream || n.out == aWindowStream
	switch {
	case n.out == aVersioned: // it has the same history in each order
		return n.hasDisorder()
	case n.needsOrder(), n.has(closes), n.waitsOutDisorder():
		return false
	case !isStream && (n.isSource() || n.isAggregate() || n.out.isTable()) && n.updatesMatter():
		return false
	case n.isSource():
		return n.hasDisorder()
	case n.commutes() && n.isRemote:
		return true
	}
	return slices.ContainsFunc(n.leaders(), (*node).takesAnyOrder)
}

// showsAnyUpdates reports whether the results of a node depend on the intermediate updates of a
// table that takes any order.
func (n *node) showsAnyUpdates() bool {
	if n.has(closes) { // the last record that has raised a distinct count gives it its time
		return n.follows(func(m *node) bool { return strings.HasSuffix(m.name, "CountDistinct") && m.takesAnyOrder() })
	}
	if n.isSource() || !n.takesAnyOrder() {
		return false
	}
	isOfTable := n.in[0].isTable() || n.in[0] == aRanking || n.in[0] == aWindowRanking
	return isOfTable && (n.out == aStream || n.out == aWindowStream || n.has(holds) && n.ttl == 0)
}

// likenessInAnyOrder is the most that can be demanded of a node, whatever the order of arrival.
func (n *node) likenessInAnyOrder() likeness {
	switch {
	// An aggregate without sessions deletes no row, so its stream ends with its last rows.
	case n.showsAnyUpdates() && n.has(showsRows) && n.parents[0].commutes() && n.windows.shape != session &&
		n.parents[0].groupings() != nil && !n.parents[0].follows((*node).showsAnyUpdates):
		return sameRows
	case n.follows((*node).showsAnyUpdates):
		return unlike
	case !n.takesAnyOrder():
		return sameSequence
	case n.out == aTable, n.out == aWindowTable:
		return sameRows
	}
	return sameResults
}
