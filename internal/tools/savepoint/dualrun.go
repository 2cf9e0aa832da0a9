package savepoint

import (
	"context"
	"slices"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// leaveDualRun lets an application go on in the real topics between sub-topologies, if the
// savepoint is of a dual run. That has read its own copies of them, also after its cut-over. The
// end of a copy stands for the end that the real topic had at the savepoint.
func (p *Plan) leaveDualRun(ctx context.Context) error {
	s := *p.Savepoint
	s.Topics = slices.Clone(s.Topics)
	for i, t := range s.Topics {
		own := s.Topic(graph.TrialTopic(s.Application, t.Name))
		if t.Role != Output || own == nil || own.Role != Input || !p.Client.Graph.Reads(p.Application, t.Name) {
			continue
		}
		if err := p.checkDrained(ctx, own, t.Name); err != nil {
			return err
		}
		read := &Topic{Name: t.Name, Role: Input, ID: t.ID}
		for n, x := range t.Partitions {
			at := Partition{Start: x.End, End: x.End, Next: -1}
			if own.Committed(int32(n)).Next >= 0 {
				at.Next, at.Metadata = x.End, own.Partitions[n].Metadata
			}
			read.Partitions = append(read.Partitions, at)
		}
		s.Topics[i], s.Topics[slices.Index(s.Topics, own)] = read, &Topic{Name: own.Name, Role: Output}
	}
	p.Savepoint = &s
	return nil
}

// checkDrained refuses a copy with unread records, whose offsets in the real topic are not known.
// It leaves out the partitions for which --from has decided.
func (p *Plan) checkDrained(ctx context.Context, own *Topic, topic string) error {
	const remedy = "take another savepoint while the application runs without lag; or, at the cost of the unread " +
		"records, give --from %s=latest"
	for n, x := range own.Partitions {
		r := changelog.Range{Topic: own.Name, Partition: int32(n), From: max(x.Next, x.Start), End: x.End}
		if r.From >= r.End || slices.ContainsFunc(p.o.From, func(f From) bool {
			return f.Topic == topic && !f.IsSaved && (!f.IsOffset || f.Partition == r.Partition)
		}) {
			continue
		}
		now, err := p.Client.Ranges(ctx, cluster.Written, own.Name)
		switch {
		case err != nil && !cluster.IsGone(err):
			return err
		case n < len(now) && now[n].ID == own.id() && now[n].From <= r.From:
			err = p.Client.Read(ctx, r, func(first changelog.Record) error {
				return Refuse("%s was unread at the savepoint, and its offset in %s is not known; "+remedy,
					current.RecordName(r.Topic, r.Partition, first.Offset), topic, topic)
			})
			if err != nil {
				return err
			}
		case r.End-r.From > 1 || p.Savepoint.AtLeastOnce: // else it is the marker of the last transaction
			return Refuse("%s may have been unread at the savepoint from offset %d on, and is gone; "+remedy, r, r.From, topic)
		}
	}
	return nil
}
