package topology

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/serde"
)

// addSortingTopic makes s read `<topic>-sorted-repartition`, and adds the source and the sink that
// fill it. They come last, so that the other sub-topologies keep their numbers.
func (s *topicSource) addSortingTopic() {
	b, name := s.b, s.b.freeTopicName(s.topic.name+"-sorted")
	o := settings{place: s.opts.place, derived: true, onError: s.opts.onError, onDrop: s.opts.onDrop}
	copier := b.addOutlet(s.topic.types, opRelay.named(name+"-repartition-source"), o).node
	copier.kind, copier.topicNode, copier.sorting = source, s.topicNode, s.sorting
	copier.reader, copier.binds = s.wireCopier, nil
	// The source of the user's topic keeps its name, which metrics and dead letters have.
	s.run, copier.run = copier.run, s.run
	s.run.Operator, s.run.Placing = copier.run.Operator, copier.run.Placing
	s.sortedBy, s.copier = &graph.Topic{Name: name, Repartition: true, Version: b.version}, copier

	sink := b.addOutlet(s.topic.types, opRelay.named(name+"-repartition-sink"),
		settings{place: o.place, derived: true}, copier)
	sink.kind, sink.topic = sinkNode, s.sortedBy
	described := s.topic.forTools()
	sink.run.Serdes = &graph.Serdes{Key: described.Key, Value: described.Value, Origin: s.topic.name}
}

// freeTopicName returns a name that no repartition topic has yet, and no node of one.
func (b *Builder) freeTopicName(wanted string) string {
	name := wanted
	isTaken := func(n *node) bool {
		return n.kind == sinkNode && n.topic.Repartition && n.topic.Name == name || n.run.Name == name+"-repartition-source"
	}
	for i := 2; slices.ContainsFunc(b.nodes, isTaken); i++ {
		name = fmt.Sprintf("%s-%d", wanted, i)
	}
	return name
}

// removeSortingTopics undoes addSortingTopic after a Build with faults, which may be called again.
// declared is the number of nodes before it.
func (b *Builder) removeSortingTopics(declared int) {
	for _, n := range b.nodes[:declared] {
		if n.copier != nil {
			n.run, n.copier.run = n.copier.run, n.run
			n.sortedBy, n.copier = nil, nil
		}
	}
	for _, n := range b.nodes[declared:] {
		delete(b.names, n.run.Name)
	}
	b.nodes = b.nodes[:declared]
}

// readTopic returns the topic that a source reads.
func (n *node) readTopic() *graph.Topic { return cmp.Or(n.sortedBy, n.topic) }

// linkSortingTopic divides what is declared of a topic between its own input and that of its
// sorting topic. Both have all of it before.
func linkSortingTopic(user, sorted *graph.Input) {
	user.SortedBy, user.SkipsOldRows, user.ChecksPartitions = sorted, false, sorted.ChecksPartitions
	*sorted = graph.Input{Topic: sorted.Topic, Node: sorted.Node, Stores: sorted.Stores, Outputs: sorted.Outputs,
		HasPartitioner: sorted.HasPartitioner, InputOrder: graph.InputOrder{
			Sorting: graph.Sorting{NeededBy: sorted.NeededBy, Sorts: user, SkipsOldRows: sorted.SkipsOldRows}}}
}

// wireCopier adds the reader of a topic that has a sorting topic. A record that cannot be decoded
// or has no time ends here.
func (s *topicSource) wireCopier(w *wiring) {
	in, port := w.task.Sub.Inputs[w.input], s.topic.types.newPort()
	if in.Pattern != nil { // an anchor has no records
		return
	}
	key, value := s.topic.bind(w, in.Name, serde.Reads)
	if value.Serde == nil {
		return
	}
	to := operator.Receiver{Take: operator.Copy(w.task, in, w.task.Sub.Outputs[0]), TakesNull: true}
	if !s.needsTombstones(w) { // one has only its Kafka timestamp, which would move the clocks downstream
		to = operator.ToStream(w.task, in.Node, value, true, to.Take)
	}
	w.read(s.newReader(w, port, key, value, []operator.Receiver{to}))
}
