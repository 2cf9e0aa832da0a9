package cluster

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
)

// Unread implements upgrade.Past: it looks for records that are left in repartition topics which
// the topology no longer reads. It asks the brokers once.
func (o *Offsets) Unread(ctx context.Context) ([]upgrade.Unread, error) {
	if o.unread != nil {
		return o.unread, nil
	}
	left, err := o.c.groupOffsets(ctx, true)
	left = slices.DeleteFunc(left, func(c Offset) bool { return !o.isFormerRepartition(c.Topic) })
	// Another version may just have committed an offset, in a transaction that is about to end.
	if err = cmp.Or(err, left.Err()); err != nil {
		return nil, err
	}
	ends, err := o.endsOf(ctx, left.Topics())
	if err != nil {
		return nil, err
	}
	out := []upgrade.Unread{}
	for _, c := range left {
		found, err := o.hasRecordFrom(ctx, ends, c.Topic, c.Partition, c.Next)
		if err != nil {
			return nil, err
		}
		if found {
			out = append(out, upgrade.Unread{Topic: c.Topic, Meta: c.Meta})
		}
	}
	o.unread = out
	return out, nil
}

// isFormerRepartition reports whether a topic is a repartition topic of the application that the
// topology does not read.
func (o *Offsets) isFormerRepartition(topic string) bool {
	if !strings.HasPrefix(topic, o.c.Application+"-") || !strings.HasSuffix(topic, "-repartition") {
		return false
	}
	return !slices.ContainsFunc(o.c.Graph.Subs, func(s *graph.Sub) bool {
		return slices.ContainsFunc(s.Inputs, func(in *graph.Input) bool { return in.Full(o.c.Application) == topic })
	})
}
