package upgrade

import (
	"context"
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
)

// Topic is an internal topic that exists.
type Topic struct {
	Partitions int32
	Log        uint16 // the LogHash of its id
}

// Topics is what earlier runs have left, before a start has created the missing internal topics.
type Topics interface {
	// Group is as in Offsets.
	Group(ctx context.Context) ([]Offset, error)
	// Find returns those of some topics that exist, by name.
	Find(ctx context.Context, names []string) (map[string]Topic, error)
	// Created returns those of some topics that kolk has created, and not a broker by itself.
	Created(ctx context.Context, names []string) ([]string, error)
}

// Partitions is the result of CountPartitions. The start is refused if it has any Grown, Changed or
// Misfits.
type Partitions struct {
	Counts map[string]int32 // of all inputs
	// Grown has the user's topics with more partitions than their state, and Changed the repartition
	// topics to which the topology gives another count than their state has.
	Grown, Changed []Change
	Misfits        []graph.PartitionFault
}

// Change is an input that has another partition count than the state of its sub-topology.
type Change struct {
	Sub      *graph.Sub
	Input    *graph.Input // the sorting topic of the input, if it has one
	Was, Now int32
	IsNew    bool // the cause is a deploy, which has connected the input to the state
}

// CountPartitions returns the partition counts with which the application resumes, given those of
// the user's topics. It comes before Compare, which needs the internal topics.
func CountPartitions(ctx context.Context, g *graph.Graph, app string, users map[string]int32, topics Topics) (
	out Partitions, err error) {
	fresh, misfits := graph.PartitionCounts(g, app, users)
	out = Partitions{Counts: fresh, Misfits: misfits}
	p, wanted := countCheck{graph: g, app: app}, internalCounts(g, app, fresh)
	if len(wanted) == 0 {
		return out, nil
	}
	p.internal, err = topics.Find(ctx, slices.Sorted(maps.Keys(wanted)))
	isAsAtFirst := true
	for name, t := range p.internal {
		isAsAtFirst = isAsAtFirst && t.Partitions == wanted[name]
	}
	if err != nil || isAsAtFirst {
		return out, err
	}
	p.offsets, err = topics.Group(ctx)
	if err != nil {
		return out, err
	}
	kept, err := p.kept(ctx, fresh, topics)
	if err != nil {
		return out, err
	}
	out.Counts, out.Misfits = graph.KeptPartitionCounts(g, app, users, kept)
	out.Grown, out.Changed = p.changes(out.Counts, !maps.Equal(out.Counts, fresh))
	return out, nil
}

// internalCounts returns the counts of all internal topics, given those of the inputs.
func internalCounts(g *graph.Graph, app string, counts map[string]int32) map[string]int32 {
	out := make(map[string]int32)
	for _, s := range g.Subs {
		for _, in := range s.Inputs {
			if in.IsInternal() {
				out[in.Full(app)] = counts[in.Full(app)]
			}
		}
		for _, d := range s.Stores {
			if d.Source == "" {
				out[graph.LogTopic(app, d)] = s.Tasks(app, counts)
			}
		}
	}
	return out
}

// countCheck compares the counts of a first start with the topics and offsets that exist.
type countCheck struct {
	graph    *graph.Graph
	app      string
	internal map[string]Topic
	offsets  []Offset
}

// readCount returns how many partitions of a topic the application is known to have read.
func readCount(group []Offset, topic string) (n int32) {
	for i := range group {
		if o := &group[i]; o.Topic == topic && o.Known {
			n = max(n, o.Partition+1, int32(o.Meta.Source.TaskCount.Or(0)))
		}
	}
	return n
}

// kept returns the counts of the repartition topics that are the application's. A broker may have
// created others by itself.
func (p countCheck) kept(ctx context.Context, fresh map[string]int32, topics Topics) (map[string]int32, error) {
	kept := make(map[string]int32)
	var unopened []string
	for _, s := range p.graph.Subs {
		for _, in := range s.Inputs {
			topic := in.Full(p.app)
			has, read := p.internal[topic].Partitions, readCount(p.offsets, topic)
			// Its last tasks may not have committed yet. But if it has more partitions than the inputs
			// explain, somebody has added them.
			isPartlyRead := read < has && has <= fresh[topic]
			switch {
			case !in.Repartition || in.Sorts != nil:
			case read > 0 && (read == has || isPartlyRead):
				kept[topic] = has
			case read == 0 && has > 0 && has < fresh[topic] && p.fitsChangelogs(s, has):
				unopened = append(unopened, topic)
			}
		}
	}
	hasRun := slices.ContainsFunc(p.offsets, func(o Offset) bool { return o.Known && !o.Meta.IsEmptiedByReset() })
	if !hasRun || len(unopened) == 0 {
		return kept, nil
	}
	// An input has grown before any task has opened these topics. They may hold records already.
	created, err := topics.Created(ctx, unopened)
	for _, topic := range created {
		kept[topic] = p.internal[topic].Partitions
	}
	return kept, err
}

// fitsChangelogs reports whether all changelogs of s that exist have n partitions.
func (p countCheck) fitsChangelogs(s *graph.Sub, n int32) bool {
	return !slices.ContainsFunc(s.Stores, func(d *state.Decl) bool {
		log, exists := p.internal[graph.LogTopic(p.app, d)]
		return exists && log.Partitions != n
	})
}

// changelogCount returns the partition count of the changelogs of a sub-topology; 0 if no offset
// was committed with one of them.
func (p countCheck) changelogCount(s *graph.Sub) int32 {
	for _, d := range s.Stores {
		log, exists := p.internal[graph.LogTopic(p.app, d)]
		if exists && slices.ContainsFunc(p.offsets, func(o Offset) bool {
			part := o.Meta.Part(meta.NameHash(d.Full()))
			return part != nil && part.Log == log.Log
		}) {
			return log.Partitions
		}
	}
	return 0
}

// changes returns the inputs that do not fit the state that they feed. hasKept is set if a
// repartition topic keeps a count that a first start would not give.
func (p countCheck) changes(counts map[string]int32, hasKept bool) (grown, changed []Change) {
	for _, s := range p.graph.Subs {
		ofState := p.changelogCount(s)
		for i, in := range s.Inputs {
			source := in.Source()
			topic := source.Full(p.app)
			c, read := Change{Sub: s, Input: in, Was: ofState, Now: counts[topic]}, readCount(p.offsets, topic)
			// Such a table has no changelog that tells. Its rows would count twice downstream.
			if c.Was == 0 && hasKept && s.IsChangelog(in) {
				c.Was = read
			}
			// As a mere misfit, it would be advised a Repartition that leaves its waiting records unread.
			if c.Was == 0 && in.Sorts != nil {
				c.Was = p.joinedCount(s, i, counts)
			}
			hasOtherTasks := c.Was > 0 && c.Now != c.Was && c.Now == s.Tasks(p.app, counts)
			// A topic whose own count was changed says nothing about where the rows are.
			isIntact := p.internal[topic].Partitions == 0 || read == c.Was
			switch {
			case !hasOtherTasks:
			case !source.IsInternal() && c.Now > c.Was:
				c.IsNew = read == 0 || read > c.Was
				grown = append(grown, c)
			case source.Repartition && in.Follows == nil && isIntact:
				changed = append(changed, c)
			}
		}
	}
	return grown, changed
}

// joinedCount returns the partition count of a sorting topic if a table without a changelog is
// joined with it, and has that count too; else 0.
func (p countCheck) joinedCount(s *graph.Sub, input int, counts map[string]int32) int32 {
	has := p.internal[s.Inputs[input].Full(p.app)].Partitions
	isTable := func(i int) bool { return s.IsChangelog(s.Inputs[i]) && counts[s.Inputs[i].Name] == has }
	for _, c := range s.Copartitioned {
		if slices.Contains(c.Inputs, input) && slices.ContainsFunc(c.Inputs, isTable) {
			return has
		}
	}
	return 0
}

// GrownTables returns the inputs with topology.SourceIsChangelog that have more partitions than the
// application is known to have read. They have no changelog that tells, so their keys must decide.
func GrownTables(ctx context.Context, g *graph.Graph, counts map[string]int32, topics Topics) (out []Change, _ error) {
	for _, s := range g.Subs {
		for _, in := range s.Inputs {
			if !s.IsChangelog(in) || counts[in.Name] <= 1 {
				continue
			}
			group, err := topics.Group(ctx)
			if err != nil {
				return nil, err
			}
			c := Change{Sub: s, Input: in, Was: readCount(group, in.Name), Now: counts[in.Name]}
			isLastOfOldRelease := func(o Offset) bool {
				return o.Topic == in.Name && o.Partition == c.Was-1 && omitsEmptyPartitions(&o.Meta)
			}
			if c.Was > 0 && c.Was < c.Now && !slices.ContainsFunc(group, isLastOfOldRelease) {
				out = append(out, c)
			}
		}
	}
	return out, nil
}
