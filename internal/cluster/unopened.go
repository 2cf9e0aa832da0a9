package cluster

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
)

// A repartition topic that a deploy adds has no offsets until its tasks have restored their stores
// and opened it. Meanwhile it gets records, other instances start, and an input may grow.

// withoutUnopened returns the partitions of a repartition topic without offsets, except those whose
// task has so far run only with other inputs.
func (o *Offsets) withoutUnopened(ctx context.Context, s suspect) (lost []int32, _ error) {
	if o.removedAt(s) > 0 { // it was read before, although no offset lists it any more
		return s.partitions, nil
	}
	ends, err := o.internalEnds(ctx)
	if err != nil {
		return nil, err
	}
	for _, partition := range s.partitions {
		hasRun, isListed := false, false
		for _, c := range o.Task(s.sub, partition) {
			hasRun = hasRun || len(c.Meta.Inputs) > 0
			isListed = isListed || slices.Contains(c.Meta.Inputs, meta.NameHash(s.topic))
		}
		start, _ := ends.start.At(s.topic, partition)
		wasRead := isListed || start > 0 // only records that were read are deleted
		if wasRead || !hasRun {
			lost = append(lost, partition)
		}
	}
	return lost, nil
}

// keptUnopened returns the counts of the repartition topics without offsets that were created for
// fewer partitions than the inputs have now. Such a topic may hold records, so it must stay.
func (p *pastCounts) keptUnopened(ctx context.Context, fresh map[string]int32) (map[string]int32, error) {
	kept := make(map[string]int32)
	hasRun := slices.ContainsFunc(p.offsets, func(o Offset) bool { return o.Known && !isOfReset(o) })
	names := p.narrowUnopened(fresh)
	if !hasRun || len(names) == 0 {
		return kept, nil
	}
	configs, err := p.c.Admin.DescribeTopicConfigs(ctx, names...)
	if err != nil {
		return nil, lookUpError("configurations of topics", "DESCRIBE_CONFIGS", names, err)
	}
	// A topic that a broker has created by itself has no retention of its own.
	isOwnRetention := func(kv kadm.Config) bool {
		return kv.Key == "retention.ms" && kv.Source == kmsg.ConfigSourceDynamicTopicConfig
	}
	for _, topic := range configs {
		if slices.ContainsFunc(topic.Configs, isOwnRetention) {
			kept[topic.Name] = p.internal[topic.Name].Partitions
		}
	}
	return kept, nil
}

// narrowUnopened returns the repartition topics without offsets that have fewer partitions than a
// first start would give them, and as many as the changelogs of their tasks.
func (p *pastCounts) narrowUnopened(fresh map[string]int32) (names []string) {
	for _, s := range p.c.Graph.Subs {
		for _, in := range s.Inputs {
			topic := in.Full(p.c.Application)
			has := p.internal[topic].Partitions
			isNarrow := in.Repartition && has > 0 && has < fresh[topic]
			fitsStores := !slices.ContainsFunc(s.Stores, func(d *state.Decl) bool {
				log, exists := p.internal[graph.LogTopic(p.c.Application, d)]
				return exists && log.Partitions != has
			})
			if isNarrow && fitsStores && p.read(topic) == 0 {
				names = append(names, topic)
			}
		}
	}
	return names
}
