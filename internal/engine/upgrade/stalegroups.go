package upgrade

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/notice"
)

// AtLeastOnceNotices names the aggregates that can keep a row in a former group after a crash.
//
// Without transactions, a change can reach its group although the table has lost it. A replay
// repeats that change only if each row follows from one record of one topic. Otherwise the next
// owner may compute another row, and nothing tells it where the first one went.
func AtLeastOnceNotices(g *graph.Graph) (all []notice.Notice) {
	flow := graph.NewFlow(graph.Parents|graph.Repartitions, g.Subs...)
	mayDiffer := func(n *graph.Node) bool { return !n.IsRowByRow && !n.ReplacesRows }
	for _, group := range flow.Nodes {
		if !group.GroupsRows || !slices.ContainsFunc(flow.Upstream(nil, group.Parents...), mayDiffer) {
			continue
		}
		for _, aggregate := range storedTables(flow.Downstream(isStoredTable, group)) {
			name := aggregate.WrittenStore
			all = append(all, notice.Notice{Kind: notice.StaleGroups, Store: name, Subject: "groups of store " + name,
				Problem: "it aggregates a table whose rows can differ in a replay, so under at-least-once " +
					"a crash can leave a row in its former group",
				Remedy: "set Config.Guarantee to ExactlyOnce (docs/guarantees.md#at-least-once)"})
		}
	}
	return all
}
