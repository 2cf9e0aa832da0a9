package plan

import (
	"fmt"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// disorders says why Ordered does not cover a node, and what helps. Each takes the causes.
var disorders = [...]string{
	graph.InCycle: "a cycle of sub-topologies, closed by %s, is read as records arrive; " +
		"use functions that give the same result in any order",
	graph.HeldResults: "timing decides when the held results of %s meet other state; " +
		"in a join, JoinAsOf finds the row of a result's time",
	graph.GlobalRows: "a global table gives %s its rows of the moment; use a Table for those of a record's time",
	graph.Calls:      "the calls of %s get the answers of the moment; use a Table for those of a record's time",
	graph.UsersTopic: "records lose their order in %s, which the topology writes and reads; use Repartition",
}

// These take the place of disorders for a join with a table, which no choice of functions helps.
const (
	joinAfterInOrder = "%s holds records back, so they may find rows that are newer than they are; " +
		"join before InOrder, or use JoinAsOf"
	joinWithForeign = "a cycle of sub-topologies, closed by %s, is read as records arrive, so records may find old " +
		"rows; in place of a join with the result of JoinForeign, join the stream with one table after the other"
)

// These are for nodes that a delay of their records changes only in some topologies.
const (
	afterPunctuator = "if %s sends from a punctuator, timing decides when that meets other state; " +
		"then use functions that give the same result in any order"
	shortHistory = "the results of %s may come when the rows of their times have left the history; " +
		"give the VersionedTable a longer one"
	windowUpdates = "timing decides when the results of %s arrive, and so which updates a window has before its last; " +
		"use Final in place of the stream of updates"
	hotWindowUpdates = "commits decide what HotKeys combines at %s, and so which updates a window has before its last; " +
		"use Final in place of the stream of updates, or leave HotKeys out"
	cutSessions = "timing decides when the results of %s arrive, and so where MaxLength cuts a session; " +
		"leave MaxLength out if that matters"
)

// historyMargin is what a history needs beyond the holds that the graph knows, for commits and for
// tasks that are behind.
const historyMargin = time.Minute

// OrderLimit is a line of Plan.Order about results that depend on timing in spite of Ordered.
type OrderLimit struct {
	Text  string
	Nodes []*graph.Node // whose results, or those downstream, the line is about
}

// OrderLimits returns the limits of a graph that is Ordered.
func OrderLimits(g *graph.Graph) []OrderLimit {
	f := graph.NewFlow(graph.Parents|graph.Repartitions, g.Subs...)
	return append(describeExceptions(g, f), describeLimits(g, f)...)
}

func describeExceptions(g *graph.Graph, f *graph.Flow) (limits []OrderLimit) {
	nodes, causes := make(map[string][]*graph.Node), make(map[string][]*graph.Node)
	isNamed := make(map[*graph.Node]bool)
	add := func(x graph.OrderException, format string) {
		if format != "" && !isNamed[x.Node] {
			isNamed[x.Node] = true
			nodes[format], causes[format] = append(nodes[format], x.Node), append(causes[format], x.Cause)
		}
	}
	for _, x := range g.AdvisedExceptions() {
		add(x, adviceFor(f, x))
	}
	for _, x := range g.HarmfulExceptions(func(join *graph.Node) bool { return hasLongHistory(f, join) }) {
		add(x, adviceForDelay(f, x))
	}
	formats := slices.Concat([]string{joinAfterInOrder, joinWithForeign}, disorders[:],
		[]string{afterPunctuator, shortHistory, windowUpdates, hotWindowUpdates, cutSessions})
	for _, format := range formats {
		if len(nodes[format]) > 0 {
			text := fmt.Sprintf("Ordered does not cover %s: "+format+".",
				namesOf(g, nodes[format]), namesAndPlacesOf(g, causes[format]))
			limits = append(limits, OrderLimit{text, nodes[format]})
		}
	}
	return limits
}

// adviceFor returns the text for an exception, which takes its causes.
func adviceFor(f *graph.Flow, x graph.OrderException) string {
	writers := writersOfLookups(f, x.Node)
	joinsTable := x.Node.LooksUpRows && len(writers) > 0
	isForeign := func(n *graph.Node) bool { return n.Foreign != nil }
	switch {
	case joinsTable && x.Why == graph.HeldResults && x.Cause.Sorts():
		return joinAfterInOrder
	case joinsTable && x.Why == graph.InCycle && slices.ContainsFunc(f.Upstream(nil, writers...), isForeign):
		return joinWithForeign
	}
	return disorders[x.Why]
}

// adviceForDelay is adviceFor for the exceptions that AdvisedExceptions leaves out. It is empty if
// the node needs none.
func adviceForDelay(f *graph.Flow, x graph.OrderException) string {
	n := x.Node
	aggregatesWindows := n.Windows != nil && n.Sends == graph.Updates
	switch {
	case x.Why != graph.HeldResults && x.Why != graph.PeriodicTimers:
		return ""
	case n.JoinsAsOf:
		return shortHistory
	case aggregatesWindows && f.StoreOf(n).SplitGap <= 0 && !showsUpdates(f, n):
		return "" // windows wait for delayed records, so their last rows are the same
	case x.Why == graph.PeriodicTimers:
		return afterPunctuator
	case f.StoreOf(n).SplitGap > 0:
		return cutSessions
	case x.Cause.Holds == graph.UntilCommit && x.Cause.Sends == graph.Events:
		return hotWindowUpdates
	}
	return windowUpdates
}

func writersOfLookups(f *graph.Flow, n *graph.Node) (writers []*graph.Node) {
	for _, store := range n.Lookups {
		writers = append(writers, f.Writers[store]...)
	}
	return writers
}

// hasLongHistory reports whether the table of a JoinAsOf keeps its rows for longer than the
// operators before the join hold records.
func hasLongHistory(f *graph.Flow, join *graph.Node) bool {
	needed := slowestPath(f, join, make(map[*graph.Node]delay)).ms + historyMargin.Milliseconds()
	return !slices.ContainsFunc(writersOfLookups(f, join), func(n *graph.Node) bool {
		return f.StoreOf(n).Retention < needed
	})
}

// showsUpdates reports whether the updates of a table, or of one that is derived from it, become
// the events of a stream. They may if the topology reads the topic that has them.
func showsUpdates(f *graph.Flow, table *graph.Node) bool {
	isFinal := func(n *graph.Node) bool { return n.Sends == graph.Finals }
	return slices.ContainsFunc(f.Downstream(isFinal, table), func(n *graph.Node) bool {
		out := f.Output[n]
		isReread := out != nil && !out.Repartition && slices.ContainsFunc(f.Nodes, func(m *graph.Node) bool {
			return f.Input[m] != nil && f.Input[m].Topic == out.Topic
		})
		return isReread || n.Sends == graph.EachUpdate && !n.GroupsRows
	})
}

// describeLimits names the nodes that get their records in order, and still leave something to
// timing.
func describeLimits(g *graph.Graph, f *graph.Flow) (limits []OrderLimit) {
	add := func(is func(*graph.Flow, *graph.Node) bool, format string) {
		nodes := slices.DeleteFunc(slices.Clone(f.Nodes), func(n *graph.Node) bool { return !is(f, n) })
		if len(nodes) > 0 {
			limits = append(limits, OrderLimit{fmt.Sprintf(format, namesAndPlacesOf(g, nodes)), nodes})
		}
	}
	add(mergesUpdates, "Commits decide which updates %s leaves out; the last row is the same.")
	add(mayRepeatRows, "%s may pass on updates that change nothing, such as deletes or the first after a restart; "+
		"let the readers of its stream accept a repeated row.")
	add(retimesForClock, "If %s gives records earlier times, timing decides which are late, "+
		"and when timers fire and entries expire; prefer TimedBy.")
	return limits
}

func mergesUpdates(_ *graph.Flow, n *graph.Node) bool {
	return n.Sends == graph.Updates && n.Holds == graph.UntilCommit
}

// mayRepeatRows reports whether a SkipUnchanged feeds a stream, and follows a buffer, a TTL or a
// table whose store can differ from what it has sent.
func mayRepeatRows(f *graph.Flow, n *graph.Node) bool {
	isUnsure := func(m *graph.Node) bool {
		holdsRows := m.Sends == graph.Updates && (m.Holds != graph.HoldsNothing || f.TTLOf(m) > 0)
		return holdsRows || m.HasUnsureOld || f.StoreOf(m).Source != ""
	}
	return n.ComparesRows && showsUpdates(f, n) && slices.ContainsFunc(f.Upstream(nil, n), isUnsure)
}

// retimesForClock reports whether a function may set the times of records by which a later node
// closes windows, fires timers or lets entries expire.
func retimesForClock(f *graph.Flow, n *graph.Node) bool {
	expires := func(m *graph.Node) bool { return f.TTLOf(m) > 0 }
	goesByTime := func(m *graph.Node) bool {
		hasClock := m.Order == graph.ClockOrder || m.Holds == graph.UntilEventTime || f.StoreOf(m).HasRetention()
		return hasClock || expires(m) || slices.ContainsFunc(writersOfLookups(f, m), expires)
	}
	return n.SetsTime && slices.ContainsFunc(f.Downstream(nil, n), goesByTime)
}
