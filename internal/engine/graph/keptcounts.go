package graph

import "maps"

// KeptPartitionCounts is PartitionCounts for an application whose repartition topics have the
// counts in kept. Such a topic keeps its count, and so its state stays in place when an input
// grows, unless topology.Partitions or a co-partitioned topic of the user demands another.
func KeptPartitionCounts(g *Graph, app string, count, kept map[string]int32) (map[string]int32, []PartitionFault) {
	// New topics must get the counts that 0.4.0 gives them wherever that release can still start.
	fresh, faults := PartitionCounts(g, app, count)
	for topic, n := range kept {
		if n != fresh[topic] {
			return partitionCounts(g, app, count, kept)
		}
	}
	return fresh, faults
}

// keep sets the counts of the topics for which the counts so far demand none.
func (l *partitionCounter) keep(internal []*Input, kept map[string]int32) {
	demanded := partitionCounter{app: l.app, g: l.g, n: maps.Clone(l.n)}
	demanded.spread()
	for _, in := range internal {
		if name := in.Full(l.app); demanded.n[name] == 0 && kept[name] > 0 {
			l.n[name] = kept[name]
		}
	}
	if kept != nil { // a topic may be co-partitioned with one that has a count only through a third
		l.spread()
	}
}
