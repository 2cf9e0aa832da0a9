package upgrade

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// Starts says where the tasks of a topology begin, and with which clocks. Its answers are the same
// whichever other tasks have committed first. It works them out on demand, so a task that opens
// pays only for its own. One goroutine at a time may use it.
type Starts struct {
	graph *graph.Graph
	app   string
	count func(topic string) int32
	past  Offsets

	group map[partitionKey]*meta.Committed // nil until others is called
}

// NewStarts returns the Starts of a topology. count returns the present number of partitions of a
// topic.
func NewStarts(g *graph.Graph, app string, count func(topic string) int32, past Offsets) *Starts {
	return &Starts{graph: g, app: app, count: count, past: past}
}

// Start is where an input of a task begins.
type Start struct {
	Next int64 // never negative
	// Meta is for engine.Task.Start: the committed metadata, with the facts that the task adds.
	Meta meta.Meta
	// IsNew is set if Next is not committed. It may depend on the moment, so the task must commit it
	// before it takes a record.
	IsNew bool
}

// Input returns where an input of a task begins. Call it after the restore: a start position such
// as topology.Latest is looked up now.
func (x *Starts) Input(ctx context.Context, s *graph.Sub, in *graph.Input, partition int32) (_ Start, err error) {
	topic := in.Full(x.app)
	c := x.past.At(topic, partition)
	out := Start{Next: c.Next, Meta: c.Meta.ForInput(s, in), IsNew: c.Next < 0}
	if out.IsNew {
		out.Next, err = x.beginning(ctx, s, in, partition)
		if err != nil {
			return out, err
		}
	}
	out.Meta.Source, err = x.source(ctx, s, in, c, out.Next)
	if err != nil {
		return out, err
	}
	handedOn := make(map[meta.Clock]int64)
	for _, o := range s.Outputs {
		if len(o.Clocks) > 0 {
			addClocksToInherit(handedOn, o, x.task(s, partition))
		}
	}
	if len(handedOn) > 0 {
		out.Meta.Clocks = make(map[meta.Clock]int64)
		maps.Copy(out.Meta.Clocks, c.Meta.Clocks)
		maps.Copy(out.Meta.Clocks, handedOn)
	}
	return out, nil
}

// beginning returns the first offset of a partition that has no committed one.
func (x *Starts) beginning(ctx context.Context, s *graph.Sub, in *graph.Input, partition int32) (int64, error) {
	at := in.Start
	if at != (graph.Start{}) {
		origin, err := x.Origin(ctx, s, in, partition)
		if err != nil {
			return 0, err
		}
		if origin == Added { // all its records are newer than the first start
			at = graph.Start{}
		}
	}
	return x.past.Beginning(ctx, in.Full(x.app), partition, at)
}

// Origin says why a partition has no offset, if a start is not refused.
type Origin uint8

const (
	// FirstStart means that no task has committed the input, or the pattern that it matches.
	FirstStart Origin = iota
	// Unopened means that the input's start position holds for the partition, but that its task has
	// not come to its first commit, although others have.
	Unopened
	// Added means that the partition or the match came later, or that no offset tells.
	Added
)

// Origin returns why a partition of an input has no offset.
func (x *Starts) Origin(ctx context.Context, s *graph.Sub, in *graph.Input, partition int32) (Origin, error) {
	declared := cmp.Or(in.Match.Anchor, in)
	first, hasRun, err := x.firstCount(ctx, s, declared)
	switch {
	case x.past.At(declared.Full(x.app), partition).Next >= 0: // the anchor is older than the match
		return Added, err
	case !hasRun:
		return FirstStart, err
	case partition < first:
		return Unopened, err
	}
	return Added, err
}

// firstCount returns for how many partitions of a declared input its start position holds.
func (x *Starts) firstCount(ctx context.Context, s *graph.Sub, in *graph.Input) (n int32, hasRun bool, _ error) {
	at, err := x.others(ctx)
	if err != nil {
		return 0, false, err
	}
	for _, c := range x.ofTopic(at, in) {
		if c.Known && !c.Meta.Foreign {
			hasRun, n = true, max(n, int32(c.Meta.Source.FirstCount.Or(0)))
		}
	}
	for _, match := range s.Inputs { // a pattern with another name or number of partitions has a new anchor
		hasRun = hasRun || match.Match.Anchor == in && wasMatch(x.ofTopic(at, match))
	}
	if !hasRun {
		n = x.count(in.Full(x.app))
	}
	return n, hasRun, nil
}

func wasMatch(offsets []meta.Committed) bool {
	return slices.ContainsFunc(offsets, func(c meta.Committed) bool { return c.Meta.IsOfMatch() })
}

// source returns the facts that a task commits with the offsets of an input. c is the committed
// offset, and next the one at which the task begins.
func (x *Starts) source(ctx context.Context, s *graph.Sub, in *graph.Input, c meta.Committed, next int64) (
	meta.Source, error) {
	was := c.Meta.Source
	out := meta.Source{Offset: was.Offset, Anchor: was.Anchor, TopicID: was.TopicID, Readings: was.Readings}
	if !in.IsInternal() {
		out.TaskCount = meta.Some(int64(x.count(in.Name)))
	}
	if in.SortedBy != nil && c.Next >= 0 {
		out.SortedFrom = sortedFrom(c)
	}
	hasStart := in.Start != graph.Start{}
	switch {
	case c.Next < 0 && hasStart && in.Pattern == nil: // the topic does not show where that has led
		out.Began = meta.Some(next)
	case c.Next >= 0 && !c.Moved():
		out.Began = was.Began
	}
	if hasStart && !in.IsMatch() {
		n, _, err := x.firstCount(ctx, s, in)
		if err != nil {
			return out, err
		}
		out.FirstCount = meta.Number{Value: int64(n), IsSet: n > 0}
	}
	if in.Load == graph.LoadsNothing {
		return out, nil
	}
	var err error
	out.LoadedCount = was.LoadedCount
	if !was.LoadedCount.IsSet {
		out.LoadedCount, err = x.loadedCount(ctx, in)
	}
	return out, err
}

// loadedCount returns how many partitions of a table are loaded first.
func (x *Starts) loadedCount(ctx context.Context, in *graph.Input) (meta.Number, error) {
	at, err := x.others(ctx)
	if err != nil {
		return meta.Number{}, err
	}
	offsets := x.ofTopic(at, in)
	for _, c := range offsets {
		if n := c.Meta.Source.LoadedCount; n.IsSet {
			return n, nil
		}
	}
	return meta.Some(int64(len(offsets))), nil
}

// RanWith returns the number of partitions of an input by which the state was placed: the topic may
// have grown since. It is 0 for a user's topic that was never read. It needs the offsets of all
// inputs, and the counts of the changelogs.
func (x *Starts) RanWith(ctx context.Context, s *graph.Sub, in *graph.Input) (int32, error) {
	offsets := x.ofTopic(x.past.At, in)
	now := int32(len(offsets))
	if in.IsMatch() && in.ChecksPartitions && wasMatch(offsets) { // so it had a partition for each task
		if anchor := in.Match.Anchor; lastCommitted(x.ofTopic(x.past.At, anchor)) >= 0 {
			return min(x.stateCount(s, anchor), now), nil
		}
	}
	if in.IsInternal() {
		return x.stateCount(s, in), nil
	}
	stored, isEverywhere := lastCommitted(offsets)+1, true
	for _, c := range offsets {
		n, ok := c.Meta.Source.TaskCount.Get()
		stored, isEverywhere = max(stored, int32(n)), isEverywhere && (ok || c.Next < 0)
	}
	stored = min(stored, now)
	if isEverywhere && !mayHaveStaleCount(s) {
		return stored, nil
	}
	return x.guessRanWith(ctx, s, in, offsets, stored)
}

// stateCount returns the count of an input, or that of its changelogs if it is lower.
func (x *Starts) stateCount(s *graph.Sub, in *graph.Input) int32 {
	now := x.count(in.Full(x.app))
	for _, slot := range in.Stores {
		if d := s.Stores[slot]; d.Source == "" && x.count(graph.Changelog(x.app, d)) > 0 {
			return min(now, x.count(graph.Changelog(x.app, d)))
		}
	}
	return now
}

// lastCommitted returns the last partition that has an offset, or -1.
func lastCommitted(offsets []meta.Committed) int32 {
	for p, c := range slices.Backward(offsets) {
		if c.Next >= 0 {
			return int32(p)
		}
	}
	return -1
}

func (x *Starts) task(s *graph.Sub, partition int32) []meta.Committed {
	return TaskOffsets(x.past.At, x.app, s, partition)
}

// ofTopic returns the offsets of an input by partition.
func (x *Starts) ofTopic(at func(string, int32) meta.Committed, in *graph.Input) []meta.Committed {
	topic := in.Full(x.app)
	out := make([]meta.Committed, x.count(topic))
	for p := range out {
		out[p] = at(topic, int32(p))
	}
	return out
}

// others returns Offsets.At for the inputs of all tasks. It does not wait for open transactions,
// since a running task may always have one.
func (x *Starts) others(ctx context.Context) (at func(string, int32) meta.Committed, _ error) {
	if x.group == nil {
		group, err := x.past.Group(ctx)
		if err != nil {
			return nil, err
		}
		x.group = make(map[partitionKey]*meta.Committed, len(group))
		for i := range group {
			if o := &group[i]; !o.IsOfFormerTopic {
				x.group[partitionKey{o.Topic, o.Partition}] = &o.Committed
			}
		}
	}
	return func(topic string, partition int32) meta.Committed {
		if c := x.group[partitionKey{topic, partition}]; c != nil {
			return *c
		}
		return meta.NotCommitted()
	}, nil
}
