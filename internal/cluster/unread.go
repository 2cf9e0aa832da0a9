package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
)

// Unread implements upgrade.Past: it looks for records that are left in repartition topics which
// the topology no longer reads. It asks the brokers once.
func (o *Offsets) Unread(ctx context.Context) ([]upgrade.Unread, error) {
	if o.unread != nil {
		return o.unread, nil
	}
	got, err := o.c.groupOffsets(kadm.RequireStable(ctx))
	if err != nil {
		return nil, err
	}
	var names []string
	var left []kadm.OffsetResponse
	var unstable error // another version has just committed an offset, and its transaction is about to end
	got.Each(func(r kadm.OffsetResponse) {
		switch {
		case !o.isFormerRepartition(r.Topic):
		case errors.Is(r.Err, kerr.UnstableOffsetCommit):
			unstable = r.Err
		case r.Err == nil && r.At >= 0:
			names, left = append(names, r.Topic), append(left, r)
		}
	})
	if unstable != nil {
		return nil, fmt.Errorf("read the offsets of former repartition topics: %w", unstable)
	}
	slices.Sort(names)
	ends, err := o.endsOf(ctx, slices.Compact(names))
	if err != nil {
		return nil, err
	}
	out := []upgrade.Unread{}
	for _, r := range left {
		found, err := o.hasRecordFrom(ctx, ends, r.Topic, r.Partition, r.At)
		if err != nil {
			return nil, err
		}
		if found {
			c := committedOf(exactlyonce.CommittedOffset{Offset: r.At, Metadata: exactlyonce.SplitMetadata(r.Metadata)})
			out = append(out, upgrade.Unread{Topic: r.Topic, Meta: c.Meta})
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
