package reset

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/tools/solo"
)

// chooseStarts asks about the topics that the application writes and reads. Its own records there
// are sent again, and those of other producers are not. Nothing tells them apart.
func (p *Plan) chooseStarts(ctx context.Context, o Options) error {
	g := p.c.Graph
	for _, topic := range slices.Sorted(maps.Keys(o.IsAtEnd)) {
		in := inputOf(g, topic)
		switch {
		case !slices.Contains(p.inputs, topic) || p.c.HasTopology() && in == nil:
			return fmt.Errorf("%w: --from names %s, which is no input of %s by this name; `topics` lists them", ErrRefused,
				topic, p.c.Application)
		case o.IsAtEnd[topic] && p.c.Graph.IsTable(topic):
			return fmt.Errorf("%w: %s is a table, which is always read whole; leave it out of --from", ErrRefused, topic)
		case o.IsAtEnd[topic]:
			p.AtEnd = append(p.AtEnd, topic)
		}
	}
	if !p.c.HasTopology() && len(p.AtEnd) > 0 {
		p.Notes = append(p.Notes, "Not checked without the topology: whether --from TOPIC=latest names a table. If it "+
			"does, the start is refused.")
	}
	if len(p.Groups)+len(p.Delete) == 0 {
		return nil
	}
	if !p.c.HasTopology() && len(o.IsAtEnd) == 0 {
		p.Notes = append(p.Notes, "Not checked without the topology: whether the application writes one of its inputs. "+
			"Its records there would count twice, unless you give --from TOPIC=latest. That is not possible for a table.")
	}
	for _, topic := range p.offsets.Undecided() {
		// Without the topology, only the offsets tell that the question is still open.
		if _, isChosen := o.IsAtEnd[topic]; !isChosen && !p.c.HasTopology() && slices.Contains(p.inputs, topic) {
			p.leaveUndecided(topic, streamChoice+" For a table, latest is not possible.")
		}
	}
	for _, topic := range g.Between() {
		in := inputOf(g, topic)
		if _, isChosen := o.IsAtEnd[topic]; isChosen || in == nil || in.Start.Latest || !slices.Contains(p.inputs, topic) {
			continue
		}
		ranges, err := p.c.Ranges(ctx, cluster.Written, topic)
		switch {
		case err != nil:
			return err
		case !slices.ContainsFunc(ranges, func(r changelog.Range) bool { return r.From < r.End }):
		case p.c.Graph.IsTable(topic) && countsEachRecord(g, in):
			p.leaveUndecided(topic, tableChoice)
		case p.c.Graph.IsTable(topic):
			p.Notes = append(p.Notes, "The table of "+topic+" begins with the rows that the application has written there. "+
				"A row that is not sent again stays.")
		default:
			p.leaveUndecided(topic, streamChoice)
		}
	}
	return nil
}

// The choices for an undecided topic.
const (
	streamChoice = "The topology writes and reads %s, and what it has written there would count twice. If no other " +
		"producer writes it, give --from %[1]s=latest. If its records are all from others, give --from %[1]s=earliest."
	tableChoice = "The topology writes the table %s and keeps state of its updates, so what it has written there " +
		"would count twice. A table is always read whole: if no other producer writes it, empty the topic, and then " +
		"reset. If its records are all from others, give --from %[1]s=earliest."
)

// leaveUndecided does not refuse the reset, because a restore may follow, which sets all offsets.
func (p *Plan) leaveUndecided(topic, choice string) {
	p.Undecided = append(p.Undecided, topic)
	p.Notes = append(p.Notes, fmt.Sprintf(choice, topic))
}

func inputOf(g *graph.Graph, topic string) *graph.Input {
	for _, in := range g.Inputs() {
		if !in.IsInternal() && in.Name == topic {
			return in
		}
	}
	return nil
}

// countsEachRecord reports whether the records of an input reach state at which each one counts.
func countsEachRecord(g *graph.Graph, in *graph.Input) bool {
	flow := graph.NewFlow(graph.Parents|graph.Repartitions|graph.Rereads, g.Subs...)
	stateless := func(n *graph.Node) bool { return n.WrittenStore == "" && !n.IsProcessor }
	return flow.HistoryNeeded(in.Node, slices.DeleteFunc(slices.Clone(flow.Nodes), stateless)...) == graph.EachRecord
}

// commitEnds replaces the locks of the inputs that go on at their ends. The offsets list no stores,
// so any build may start from them.
func (p *Plan) commitEnds(ctx context.Context, m *solo.Member) error {
	ranges, err := p.c.Ranges(ctx, cluster.Written, p.AtEnd...)
	if err != nil {
		return err
	}
	p.noteOutputs(ctx, ranges)
	var offsets []kadm.Offset
	ids := make(map[string][16]byte)
	for _, r := range ranges {
		mark := meta.Meta{PartitionTime: -1, Source: meta.Source{Offset: meta.Some(r.End)},
			SetBy: meta.Command{Reset: meta.Some(1)}}
		offsets = append(offsets, kadm.Offset{Topic: r.Topic, Partition: r.Partition, At: r.End, Metadata: mark.Encode()})
		ids[r.Topic] = r.ID
	}
	return m.Commit(ctx, offsets, func(topic string) [16]byte { return ids[topic] })
}

// commitUndecided replaces the locks of the undecided inputs with those that a restore accepts.
func (p *Plan) commitUndecided(ctx context.Context, m *solo.Member) error {
	if len(p.Undecided) == 0 {
		return nil
	}
	ranges, err := p.c.Ranges(ctx, cluster.Written, p.Undecided...)
	if err != nil {
		return err
	}
	var offsets []kadm.Offset
	ids := make(map[string][16]byte)
	for _, r := range ranges {
		offsets = append(offsets, kadm.Offset{Topic: r.Topic, Partition: r.Partition, Metadata: cluster.Undecided()})
		ids[r.Topic] = r.ID
	}
	return m.Commit(ctx, offsets, func(topic string) [16]byte { return ids[topic] })
}
