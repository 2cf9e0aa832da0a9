package graph

import (
	"fmt"
	"path"
	"slices"

	"github.com/kolkstreams/kolk/internal/state"
)

// Mistake is a shape that is known to give wrong results. Build refuses it, except in a
// topology of NewUnordered, where plan warns of it. Shapes that are only doubtful are among the
// other OrderExceptions.
type Mistake struct {
	Node            *Node
	Problem, Remedy string
}

// Mistakes returns those of the graph.
func (g *Graph) Mistakes() (all []Mistake) {
	f := NewFlow(Parents|Repartitions, g.Subs...)
	all = g.lostOrders()
	for _, x := range f.lookUps() {
		all = append(all, f.untimedTables(x)...)
	}
	for _, n := range f.Nodes {
		if n.ComparesRows {
			all = slices.Concat(all, recomputedOldValue(n), f.skippedRenewals(n))
		}
	}
	return all
}

// adviseAsOf says how to write a join so that it finds the row of a record's time.
func (x *lookUp) adviseAsOf() string {
	table := fmt.Sprintf("table := b.VersionedTable(%q, topic, bound, history)", x.store+"-history")
	if x.writers[0].NeedsWholeTopic {
		return "write " + table + ", and join with JoinAsOf(table, f) or LeftJoinAsOf(table, f)"
	}
	// An aggregate or the rows of Debezium have no topic that a VersionedTable could read. A topic
	// that the topology writes is not read in order, so without the wait a backlog would overtake
	// the rows.
	return "send the rows to a topic of your own with To, write " + table + ", and join with " +
		`JoinAsOf(table, f, topology.WaitFor("waiting", d)), where d is longer than the rows take to reach that topic`
}

// untimedTables finds the tables whose Kafka timestamps do not say since when their rows hold.
func (f *Flow) untimedTables(x lookUp) (all []Mistake) {
	orLoadFirst := "; or write topic.LoadFirst(), which gives old records today's rows"
	if x.readsHistory() { // it goes by the times of the rows, whenever they are read
		orLoadFirst = ""
	}
	for _, in := range f.tableSources(x) {
		switch table := in.Origins()[0]; {
		case in.HasOwnTime || in.Load == LoadsAll:
		case in.IsCaptured:
			all = append(all, Mistake{x.node,
				fmt.Sprintf("the Debezium topic %s has no TimedBy, so its rows would have the time at which the connector "+
					"sent them, and records would miss the changes from just before them", table),
				"take the time of the change from the database: write topic.TimedBy(func(_ K, c debezium.Change[Row]) " +
					"time.Time { return c.Time })" + orLoadFirst})
		case f.hasTimedStream(x):
			all = append(all, Mistake{x.node,
				fmt.Sprintf("its stream has TimedBy and the table's topic %s has none, so records would not find the rows "+
					"that were valid at their event time", table),
				"say when each row changed: write topic.TimedBy(func(_ K, row V) time.Time { return row.UpdatedAt })" +
					orLoadFirst})
		}
	}
	return all
}

// aggregatesWithTTL reports whether a node is an aggregation whose entries have a TTL.
func (f *Flow) aggregatesWithTTL(n *Node) bool {
	isAggregate := n.Sends == Updates && n.Order == RecordOrder && !n.ReplacesRows && len(n.Lookups) == 0
	hasTTL := func(d *state.Decl) bool { return d.TTL > 0 && slices.Contains(n.Together, d.Name) }
	return isAggregate && slices.ContainsFunc(f.Sub[n].Stores, hasTTL)
}

// recomputedOldValue finds a SkipUnchanged that compares with a value which it may never have sent.
func recomputedOldValue(n *Node) []Mistake {
	if n.RecomputedBy == nil {
		return nil
	}
	return []Mistake{{n,
		fmt.Sprintf("the function at %s is not stored, so after a deploy that changes it, SkipUnchanged would take "+
			"its new results for unchanged, and never send them", path.Base(n.RecomputedBy.Place)),
		`write Stored("name").SkipUnchanged()`}}
}

// skippedRenewals finds a SkipUnchanged whose rows would stop renewing the TTL of their groups. An
// aggregation of the table's Stream is meant to see only the changes.
func (f *Flow) skippedRenewals(n *Node) []Mistake {
	isStream := func(m *Node) bool { return m.Sends == EachUpdate && !m.GroupsRows }
	downstream := f.Downstream(isStream, n)
	i := slices.IndexFunc(downstream, f.aggregatesWithTTL)
	if i < 0 {
		return nil
	}
	return []Mistake{{n,
		fmt.Sprintf("a skipped update does not renew the TTL of the aggregate %s, which would expire while its rows "+
			"still exist", downstream[i].Label()),
		"skip after the aggregation: write table.GroupBy(f).Count(name, bound).SkipUnchanged(), or likewise with " +
			"Reduce and Aggregate"}}
}
