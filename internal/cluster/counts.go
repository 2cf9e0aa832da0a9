package cluster

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// partitionCounts returns the counts of all inputs, given those of the user's topics. refusal says
// why a start cannot use them.
func (c *Cluster) partitionCounts(ctx context.Context, users map[string]int32) (
	counts map[string]int32, refusal, err error,
) {
	fresh, misfits := graph.KeptPartitionCounts(c.Graph, c.Application, users, c.Kept)
	past, err := c.readPastCounts(ctx, fresh)
	if err != nil {
		return fresh, nil, err
	}
	counts = fresh
	if past != nil && c.Kept == nil {
		kept, err := past.keptUnopened(ctx, fresh)
		if err != nil {
			return fresh, nil, err
		}
		maps.Copy(kept, past.kept(fresh))
		counts, misfits = graph.KeptPartitionCounts(c.Graph, c.Application, users, kept)
		if refusal := past.check(ctx, counts, !maps.Equal(counts, fresh)); refusal != nil {
			return counts, refusal, nil
		}
	}
	if c.Kept == nil {
		grown, err := c.grownSourceTables(ctx, counts)
		if err != nil || len(grown) > 0 {
			return counts, c.growthErrors(ctx, grown), err
		}
	}
	var faults []error
	isReported := make(map[string]bool) // several joins may have the same topic
	for _, m := range misfits {
		if !isReported[m.Topic] {
			faults = append(faults, &changelog.TopicError{Topic: m.Topic, Problem: m.Problem, Remedy: m.Remedy})
		}
		isReported[m.Topic] = true
	}
	return counts, errors.Join(faults...), nil
}

// pastCounts tells with which partition counts an application has run.
type pastCounts struct {
	c        *Cluster
	internal map[string]Found
	offsets  GroupOffsets
}

// readPastCounts returns nil if all internal topics that exist have the counts of a first start.
func (c *Cluster) readPastCounts(ctx context.Context, fresh map[string]int32) (*pastCounts, error) {
	specs, _ := c.internalTopics(fresh)
	wanted := make(map[string]int32)
	for _, s := range specs {
		wanted[s.Name] = s.Partitions
	}
	if len(wanted) == 0 {
		return nil, nil
	}
	found, err := c.Find(ctx, slices.Sorted(maps.Keys(wanted)))
	if !slices.ContainsFunc(found, func(f Found) bool { return f.Partitions != wanted[f.Name] }) {
		return nil, err
	}
	p := &pastCounts{c: c, internal: make(map[string]Found)}
	for _, f := range found {
		p.internal[f.Name] = f
	}
	p.offsets, err = c.Committed(ctx, false)
	return p, err
}

// read returns the number of a topic's partitions up to the last one that the application has read.
func (p *pastCounts) read(topic string) (n int32) {
	for _, o := range p.offsets {
		if o.Topic == topic && o.Known {
			n = max(n, o.Partition+1)
		}
	}
	return n
}

// kept returns the counts of the repartition topics that offsets show to be the application's. A
// broker may have created others by itself.
func (p *pastCounts) kept(fresh map[string]int32) map[string]int32 {
	kept := make(map[string]int32)
	for _, in := range p.c.Graph.Inputs() {
		topic := in.Full(p.c.Application)
		has, read := p.internal[topic].Partitions, p.read(topic)
		// Its last tasks may not have committed yet. But if it has more partitions than the inputs
		// explain, somebody has added them.
		fits := read == has || read < has && has <= fresh[topic]
		if in.Repartition && read > 0 && fits {
			kept[topic] = has
		}
	}
	return kept
}

// stateCount returns the partition count of the changelogs of a sub-topology; 0 if no offset was
// committed with one of them.
func (p *pastCounts) stateCount(s *graph.Sub) int32 {
	for _, d := range s.Stores {
		log, exists := p.internal[graph.LogTopic(p.c.Application, d)]
		if exists && slices.ContainsFunc(p.offsets, func(o Offset) bool {
			part := o.Meta.Part(meta.NameHash(d.Full()))
			return part != nil && part.Log == meta.LogHash(log.ID)
		}) {
			return log.Partitions
		}
	}
	return 0
}

// check refuses inputs that do not fit the state that they feed. It names them, and not each
// changelog. hasKept is set if a repartition topic keeps a count that a first start would not give.
func (p *pastCounts) check(ctx context.Context, counts map[string]int32, hasKept bool) error {
	var grown []grownInput
	var others []error
	for _, s := range p.c.Graph.Subs {
		state := p.stateCount(s)
		for _, in := range s.Inputs {
			topic := in.Full(p.c.Application)
			was, now, read := state, counts[topic], p.read(topic)
			// Such a table has no changelog that tells. Its rows would count twice downstream.
			if was == 0 && hasKept && isChangelog(s, in) {
				was = read
			}
			hasOtherTasks := was > 0 && now != was && now == s.Tasks(p.c.Application, counts)
			// A topic whose own count was changed says nothing about where the rows are.
			isIntact := p.internal[topic].Partitions == 0 || read == was
			switch {
			case !hasOtherTasks:
			case !in.IsInternal() && now > was:
				grown = append(grown, grownInput{sub: s, in: in, was: was, now: now, isNew: read == 0 || read > was})
			case in.Repartition && in.Follows == nil && isIntact:
				others = append(others, repartitionError(topic, was, now))
			}
		}
	}
	if len(grown) > 0 { // co-partitioned repartition topics only follow them
		return p.c.growthErrors(ctx, grown)
	}
	return errors.Join(others...)
}
