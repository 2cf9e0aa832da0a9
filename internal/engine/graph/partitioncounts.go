package graph

import (
	"fmt"
	"maps"
	"slices"
)

// PartitionFault describes a topic whose partition count does not fit the graph.
type PartitionFault struct{ Topic, Problem, Remedy string }

// PartitionCounts returns the partition count of every input of the graph, by full topic name.
// count has the partition counts of the user's topics. PartitionCounts also checks that inputs
// which need equal partition counts have them.
//
// The count of a repartition topic comes from the first of these rules that applies, as in Kafka
// Streams:
//
//   - the count that its node requests
//   - the count of the user's topics that must have as many partitions
//   - the largest count among the inputs of the sub-topology that writes it
//
// If these inputs are repartition topics, too, their counts are found first.
//
// An internal topic that Follows or Sorts another input gets the count of this input. If a node
// needs the internal topic to have as many partitions as a third topic, the followed input is
// checked instead.
//
// A topic that is missing in count is a PartitionFault only if the count of a repartition topic
// depends on it. The caller must check for all others.
func PartitionCounts(g *Graph, app string, count map[string]int32) (map[string]int32, []PartitionFault) {
	counts, faults := partitionCounts(g, app, count, nil)
	if len(faults) == 0 {
		return counts, nil
	}
	// A topic may have followed its writer although a later join demands another count. Demands come
	// first only in this second attempt, so that the counts of existing applications stay.
	demanded, left := partitionCounts(g, app, count, map[string]int32{})
	if len(left) == 0 {
		return demanded, nil
	}
	return counts, faults
}

// partitionCounts makes one attempt. Unless kept is nil, co-partitioning decides before any topic
// follows its writer.
func partitionCounts(g *Graph, app string, count, kept map[string]int32) (map[string]int32, []PartitionFault) {
	l := partitionCounter{app: app, g: g, n: make(map[string]int32), explicit: make(map[string]bool),
		user: make(map[string]bool)}
	maps.Copy(l.n, count)
	var internal, followers []*Input
	for _, in := range g.Inputs() {
		if in.Pattern != nil {
			l.n[in.Full(app)] = in.Pattern.Partitions
		}
		if !in.Repartition {
			l.user[in.Full(app)] = true
			continue
		}
		delete(l.n, in.Full(app)) // the topology decides, not an existing topic
		if in.Follows != nil || in.Sorts != nil {
			followers = append(followers, in)
			continue
		}
		internal = append(internal, in)
		if in.Partitions > 0 {
			l.n[in.Full(app)], l.explicit[in.Full(app)] = in.Partitions, true
		}
	}
	l.keep(internal, kept)
	for l.countPass(internal, false) || l.countPass(internal, true) {
	}
	for _, in := range internal {
		if l.n[in.Full(app)] == 0 {
			l.fault(in.Full(app),
				"its partition count cannot be derived: it is in a cycle of repartition topics without another input",
				"give topology.Partitions to one of them")
		}
	}
	l.match()
	for _, in := range followers {
		l.n[in.Full(app)] = l.n[l.root(in)]
	}
	return l.n, l.bad
}

type partitionCounter struct {
	isInCircle bool // inputs without a count are left out

	app      string
	g        *Graph
	n        map[string]int32
	explicit map[string]bool
	user     map[string]bool // the user's topics that are read
	bad      []PartitionFault
}

// root returns the name of the topic that decides about an input's count: its own, or that of the
// input which it follows or sorts.
func (l *partitionCounter) root(in *Input) string {
	for in.Follows != nil {
		in = in.Follows
	}
	return in.Source().Full(l.app)
}

func (l *partitionCounter) fault(topic, problem, remedy string) {
	l.bad = append(l.bad, PartitionFault{topic, problem, remedy})
}

// wanted returns the count of a repartition topic; 0 if other counts must be found first.
func (l *partitionCounter) wanted(in *Input) int32 {
	name := in.Full(l.app)
	var peers int32
	for _, s := range l.g.Subs {
		for _, c := range s.Copartitioned {
			names := l.names(s, c)
			if !slices.Contains(names, name) {
				continue
			}
			for _, other := range names {
				if l.user[other] || l.explicit[other] || l.n[other] > 0 {
					return l.n[other]
				}
				peers = max(peers, l.largestUpstream(other))
			}
		}
	}
	if peers > 0 {
		return peers
	}
	return l.largestUpstream(name)
}

func (l *partitionCounter) names(s *Sub, c Copartition) []string {
	out := make([]string, len(c.Inputs))
	for i, in := range c.Inputs {
		out[i] = l.root(s.Inputs[in])
	}
	return out
}

// largestUpstream returns the largest count among the inputs of the sub-topologies that write a
// topic; 0 if one of these counts is not known yet.
func (l *partitionCounter) largestUpstream(topic string) (n int32) {
	for _, s := range l.g.Subs {
		for _, out := range s.Outputs {
			if out.Full(l.app) != topic {
				continue
			}
			for _, in := range s.Inputs {
				from := l.root(in)
				if from == topic {
					continue
				}
				if l.n[from] == 0 && !l.isInCircle {
					return 0
				}
				n = max(n, l.n[from])
			}
		}
	}
	return n
}

// match checks that inputs which need equal counts have them.
func (l *partitionCounter) match() {
	for _, s := range l.g.Subs {
		for _, c := range s.Copartitioned {
			names := l.names(s, c)
			first := names[0]
			for _, name := range names[1:] {
				if l.n[name] == 0 || l.n[first] == 0 || l.n[name] == l.n[first] {
					continue
				}
				where := ""
				if c.Node != nil {
					where = fmt.Sprintf(" at %q (%s)", c.Node.Label(), c.Node.Place)
				}
				remedy := "add Repartition to the stream, or Repartitioned to the Topic of a new table " +
					"(docs/joins.md#co-partitioning)"
				if !l.user[name] {
					remedy = "give both the same topology.Partitions (docs/rescaling.md)"
				}
				l.fault(name,
					fmt.Sprintf("it has %d partitions and %s has %d, but they must be co-partitioned%s", l.n[name], first,
						l.n[first], where), remedy)
			}
		}
	}
}

// FillPartitionCounts chooses partition counts for topics that do not exist yet. count has the
// counts of the others. A topic that must have as many partitions as another one gets its count,
// and all others get n.
func FillPartitionCounts(g *Graph, app string, count map[string]int32, n int32) map[string]int32 {
	l := partitionCounter{app: app, g: g, n: make(map[string]int32)}
	maps.Copy(l.n, count)
	for _, in := range g.Inputs() {
		if in.Partitions > 0 {
			l.n[in.Full(app)] = in.Partitions
		}
	}
	l.spread()
	inputs, outputs := g.UserTopics()
	for _, names := range [][]string{inputs, outputs} {
		for _, name := range names {
			if l.n[name] == 0 {
				l.n[name] = n
				l.spread()
			}
		}
	}
	return l.n
}

// spread gives the known counts to topics that must have the same.
func (l *partitionCounter) spread() {
	for progress := true; progress; {
		progress = false
		for _, s := range l.g.Subs {
			for _, c := range s.Copartitioned {
				names, known := l.names(s, c), int32(0)
				for _, name := range names {
					known = max(known, l.n[name])
				}
				for _, name := range names {
					if known > 0 && l.n[name] == 0 {
						l.n[name], progress = known, true
					}
				}
			}
		}
	}
}

// Tasks returns the number of tasks of a sub-topology: the largest partition count among its
// inputs.
func (s *Sub) Tasks(app string, count map[string]int32) (n int32) {
	for _, in := range s.Inputs {
		n = max(n, count[in.Full(app)])
	}
	return n
}

// countPass goes once through the topics without a count, and reports whether one has got it. The
// counts of existing topics depend on this order, so it must not change. In a circle, each topic
// waits for another. One of them then goes by the inputs that are known.
func (l *partitionCounter) countPass(internal []*Input, isInCircle bool) (progress bool) {
	l.isInCircle = isInCircle
	for _, in := range internal {
		if name := in.Full(l.app); l.n[name] == 0 {
			l.n[name] = l.wanted(in)
			if progress = progress || l.n[name] > 0; progress && isInCircle {
				break
			}
		}
	}
	return progress
}
