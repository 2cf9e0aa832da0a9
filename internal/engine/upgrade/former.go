package upgrade

import (
	"context"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
)

// Clocks returns, for engine.Env.Former, the clocks of a task that are not in its own offsets. Call
// it before the restore, since stores expire entries by them.
func (x *Starts) Clocks(ctx context.Context, s *graph.Sub, partition int32) (meta.Meta, error) {
	out, err := x.formerParts(ctx, s, partition)
	if err != nil {
		return out, err
	}
	inherited, err := x.inheritedClocks(ctx, s, partition)
	for clock, at := range inherited {
		out.SetClock(clock, at)
	}
	return out, err
}

// formerParts returns the stores of a task that other inputs have fed since the task's own inputs
// did. The clocks and bookmarks of their operators, and how long the stores kept their entries, are
// in the committed offsets of those inputs.
//
// Example: a new version puts a repartition topic between an input and a window store. The new
// topic has no committed offset, so without the clocks closed windows would open again. If the next
// version goes back to the input, the input's offset lists the store with old clocks.
//
// Source.Offset of the result is fedUpTo of partsElsewhere.
func (x *Starts) formerParts(ctx context.Context, s *graph.Sub, partition int32) (out meta.Meta, _ error) {
	previous := x.task(s, partition)
	if slices.ContainsFunc(previous, func(c meta.Committed) bool { return c.Next >= 0 && !c.Known }) {
		return out, nil // another tool has set the offset: the latest clocks may be lost
	}
	r := &comparison{app: x.app}
	stores := make(map[uint32]*state.Decl)
	own := make(map[uint32][]meta.Standing) // what the task's inputs list, if the stores are complete
	for slot, d := range s.Stores {
		if d.Source != "" {
			continue
		}
		name := meta.NameHash(d.Full())
		stores[name] = d
		_, listed := r.findPart(s, partition, previous, name, d.Own, func(in *graph.Input) []int { return in.Stores }, slot)
		for i := range previous {
			if m := &previous[i].Meta; listed && m.Part(name) != nil {
				own[name] = append(own[name], m.Standing(name))
			}
		}
	}
	if len(stores) == 0 {
		return out, nil
	}
	parts, fedUpTo, err := x.partsElsewhere(ctx, s, partition, func(p meta.Part) bool { return stores[p.Name] != nil })
	out.Source.Offset = fedUpTo
	slices.SortFunc(parts, func(a, b meta.Standing) int { return b.Compare(a) })
	for _, p := range parts {
		log := x.past.Log(stores[p.Name])
		isReset := log != 0 && p.Log != 0 && log != p.Log
		isOld := slices.ContainsFunc(own[p.Name], func(mine meta.Standing) bool { return mine.Compare(p) >= 0 })
		if !isReset && !isOld && out.Part(p.Name) == nil {
			out.AddStanding(p)
		}
	}
	return out, err
}

// partsElsewhere returns the entries that are asked for in the offsets of one partition of all
// topics that s does not read. fedUpTo is the sum of the offsets at which they were left, in the
// topics whose records now reach s through a sorting or repartition topic.
func (x *Starts) partsElsewhere(ctx context.Context, s *graph.Sub, partition int32, isAsked func(meta.Part) bool) (
	out []meta.Standing, fedUpTo meta.Number, _ error) {
	group, err := x.past.Group(ctx)
	resolved := x.graph.Sub(s.ID) // s lacks the matches of patterns if it is that of a standby
	var former []Offset
	for i := range group {
		o := &group[i]
		isOfStore := o.Partition == partition && slices.ContainsFunc(o.Meta.Parts, isAsked)
		if isOfStore && !reads(x.app, s, o.Topic) && !reads(x.app, resolved, o.Topic) {
			former = append(former, *o)
		}
	}
	if err != nil || len(former) == 0 {
		return nil, fedUpTo, err
	}
	// The offset before an open transaction has old clocks, while the store gets its latest rows.
	former, err = x.past.Stable(ctx, former)
	x.group = nil // inherited clocks must be as new as these
	bypassing := x.inputsBefore(resolved)
	for _, o := range former {
		// Left would not do here: a drained sorting topic hands the stores back, so it follows the input.
		isSorted := slices.ContainsFunc(resolved.Inputs, func(in *graph.Input) bool {
			return in.Sorts != nil && in.Sorts.Full(x.app) == o.Topic
		})
		if isSorted {
			fedUpTo = meta.Some(fedUpTo.Or(0) + sortedFrom(o.Committed).Or(0))
		}
		for _, p := range o.Meta.Parts {
			if !isAsked(p) {
				continue
			}
			out = append(out, o.Meta.Standing(p.Name))
			// An input that was only removed must start no fill: rows may count by earlier functions.
			if isSorted || !slices.Contains(bypassing, o.Topic) {
				continue
			}
			left := p.Left
			if left < 0 { // it will be this, once a build goes on without the store
				left = o.Next
			}
			fedUpTo = meta.Some(fedUpTo.Or(0) + left)
		}
	}
	return out, fedUpTo, err
}

// sortedFrom returns meta.Source.SortedFrom for an input that has a sorting topic now, whether or
// not its task has committed since the deploy.
func sortedFrom(c meta.Committed) meta.Number {
	if c.Meta.Sorting.Topic == "" {
		return meta.Some(c.Next)
	}
	return c.Meta.Source.SortedFrom
}

// inputsBefore returns the topics whose records reach a sub-topology, also through other ones.
func (x *Starts) inputsBefore(s *graph.Sub) (topics []string) {
	upstream := graph.NewFlow(graph.Parents|graph.Repartitions, x.graph.Subs...).Upstream(nil, s.Nodes...)
	for _, in := range x.graph.Inputs() {
		if slices.Contains(upstream, in.Node) {
			topics = append(topics, in.Full(x.app))
		}
	}
	return topics
}
