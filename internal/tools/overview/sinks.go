package overview

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/instance/report"
)

// withSinks adds the SQL sinks, each to the picture that has its topic.
func (t Topology) withSinks(sinks []report.SinkState) Topology {
	d := drawing{Topology{t.ID, slices.Clip(t.Nodes), slices.Clip(t.Edges)}, "", make(map[any]bool)}
	subs := make(map[string]*int)
	for _, n := range t.Nodes {
		d.has[n.ID], subs[n.ID] = true, n.Sub
	}
	for _, s := range sinks {
		topic, n := d.add("topic:", Node{Name: s.Topic, Kind: "topic"}), Node{Name: s.Node(), Kind: "database"}
		for _, e := range t.Edges {
			if e.To == topic {
				n.Sub = subs[e.From]
			} else if e.From == topic && n.Sub == nil {
				n.Sub = subs[e.To]
			}
		}
		d.edge(topic, d.add("node:", n))
	}
	return d.Topology
}

// addSinkWork adds the rows that the sinks have written between two snapshots.
func addSinkWork(nodes map[string]nodeWork, from, to []report.SinkState) {
	for i, s := range to {
		before, sum := make(map[int32]int64), nodes[s.Node()]
		if i < len(from) { // sinks are only appended
			for _, p := range from[i].Partitions {
				before[p.Partition] = p.Rows
			}
		}
		for _, p := range s.Partitions {
			sum.records += increase(before[p.Partition], p.Rows)
		}
		nodes[s.Node()] = sum
	}
}

func addSinks(nodes map[string]NodeStats, sinks []report.SinkState) {
	for _, s := range sinks {
		// Sinks of different topics may share a name. A topic that is unknown has some partition.
		n := NodeStats{Partitions: nodes[s.Node()].Partitions + max(1, s.Total)}
		for _, p := range s.Partitions {
			n.Records, n.Lag, n.Retries = n.Records+p.Rows, n.Lag+p.Lag, n.Retries+p.Retries
			if p.IsMeasured && s.Total > 0 {
				n.Measured++
			}
		}
		addNode(nodes, s.Node(), n)
	}
}
