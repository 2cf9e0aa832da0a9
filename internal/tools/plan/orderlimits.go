package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// These say why a node does not get its records in order, and what helps. Each takes the causes.
// Build refuses the shapes that are known to be wrong: see graph.Mistake.
const (
	inCycle     = "a cycle of sub-topologies, closed by %s, is read as records arrive; "
	heldResults = "timing decides when the held results of %s meet other state; " +
		"if their order matters there, put InOrder right before that operator"
	heldRows    = "timing decides which rows the join finds, because %s holds records or rows back"
	globalRows  = "a global table gives %s its rows of the moment; use a Table for those of a record's time"
	calls       = "the calls of %s get the answers of the moment; use a Table for those of a record's time"
	usersTopic  = "records lose their order in %s, which the topology writes and reads; use Repartition"
	anyOrderFit = "use functions that give the same result in any order"
)

// These are for nodes that a delay of their records changes only in some topologies.
const (
	afterPunctuator = "if %s sends from a punctuator, timing decides which rows, timers and entries its " +
		"records find; then put InOrder before a TTL or timers, and join with JoinAsOf"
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

// OrderLimit is a line of Plan.Order about results that depend on timing.
type OrderLimit struct {
	Text  string
	Nodes []*graph.Node // whose results, or those downstream, the line is about
}

// OrderLimits returns the limits of a graph in event-time order.
func OrderLimits(g *graph.Graph) []OrderLimit {
	f := graph.NewFlow(graph.Parents|graph.Repartitions, g.Subs...)
	return append(describeExceptions(g, f), describeLimits(g, f)...)
}

func describeExceptions(g *graph.Graph, f *graph.Flow) (limits []OrderLimit) {
	var formats []string
	nodes, causes := make(map[string][]*graph.Node), make(map[string][]*graph.Node)
	for _, x := range g.AdvisedExceptions(func(x graph.OrderException) bool { return adviceFor(f, x) != "" }) {
		format := adviceFor(f, x)
		if x.Why == graph.InCycle {
			format += strings.ReplaceAll(cmp.Or(f.AdviseCut(x.Cause), anyOrderFit), "%", "%%")
		}
		if nodes[format] == nil {
			formats = append(formats, format)
		}
		nodes[format], causes[format] = append(nodes[format], x.Node), append(causes[format], x.Cause)
	}
	for _, format := range formats {
		text := fmt.Sprintf("Event-time order does not cover %s: "+format+".",
			namesOf(g, nodes[format]), namesAndPlacesOf(g, causes[format]))
		limits = append(limits, OrderLimit{text, nodes[format]})
	}
	return limits
}

// adviceFor returns the text for an exception, which takes its causes. It is empty if the node
// needs none.
func adviceFor(f *graph.Flow, x graph.OrderException) string {
	switch x.Why {
	case graph.InCycle:
		return inCycle
	case graph.GlobalRows:
		return globalRows
	case graph.Calls:
		return calls
	case graph.UsersTopic:
		return usersTopic
	}
	return adviceForDelay(f, x)
}

// adviceForDelay is adviceFor for a node whose records only come after later ones.
func adviceForDelay(f *graph.Flow, x graph.OrderException) string {
	n := x.Node
	aggregatesWindows := n.Windows != nil && n.Sends == graph.Updates
	switch {
	case n.JoinsAsOf && hasLongHistory(f, n):
		return ""
	case n.JoinsAsOf:
		return shortHistory
	case x.Why == graph.PeriodicTimers && f.IsTimed(n):
		return afterPunctuator
	case x.Why == graph.PeriodicTimers: // few processors have a punctuator, so NewStrict lists this instead
		return ""
	case n.LooksUpRows:
		return heldRows
	case !aggregatesWindows:
		return heldResults
	case f.StoreOf(n).SplitGap > 0:
		return cutSessions
	case !showsUpdates(f, n):
		return "" // windows wait for delayed records, so their last rows are the same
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

// mergesUpdates leaves out Suppress and Throttle, whose purpose that is, and HotKeys, which has a
// line of its own.
func mergesUpdates(f *graph.Flow, n *graph.Node) bool {
	return f.TimingOf(n) == graph.MergedUpdates && n.SendsUpdates() && n.Holds == graph.UntilCommit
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

func retimesForClock(f *graph.Flow, n *graph.Node) bool { return f.TimingOf(n) == graph.EarlierTimes }
