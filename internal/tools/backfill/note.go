package backfill

import (
	"context"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/tools/backfilled"
	"github.com/kolkstreams/kolk/internal/tools/dlq"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
	"github.com/kolkstreams/kolk/processor"
)

// watchFailures makes some hooks collect the failed records and dead letters of the recomputation.
func (x *execution) watchFailures(h *local.Hooks) {
	const skipped = string(processor.Skipped) // any failure, with or without a dead letter
	x.failures.Kept = new(backfilled.Failures)
	add := func(to *backfilled.Failures, node string, failed backfilled.Record) {
		if in := x.job.Inputs[failed.Topic]; in != nil && slices.Contains(x.scope.upstream, in.Node) {
			failed.IsInternal = in.IsInternal()
			to.Add(node, failed)
		}
	}
	dropped, produced := h.Dropped, h.Produced
	h.Dropped = func(d drops.Drop, from local.Origin) {
		record := backfilled.Record{Topic: d.Topic, Partition: d.Partition, Offset: d.Offset,
			Key: d.Key, Value: d.Value, Time: d.Time}
		if d.Reason == skipped {
			add(&x.failures, d.Node, record)
		} else if slices.Contains(graph.Kept, d.Reason) {
			add(x.failures.Kept, d.Node, record)
		}
		dropped(d, from)
	}
	h.Produced = func(topic string, partition int32, r engine.Record) error {
		if slices.Contains(x.c.DeadLetters, topic) {
			if node, reason, failed := dlq.Failure(r); reason != skipped {
				add(&x.failures, node, failed)
			}
		}
		return produced(topic, partition, r)
	}
}

// writeNote tells later commands which records the new rows have.
func (x *execution) writeNote(ctx context.Context, at recompute.Position) error {
	hasCorrectedKey := slices.ContainsFunc(x.Corrections, func(c *Correction) bool { return len(c.Outcomes) > 0 })
	lacksMoreThanStart := slices.ContainsFunc(x.reach.Of(x.scope.writers...), func(l recompute.Limit) bool {
		return !x.o.All && l.Kind != recompute.Retention && l.Kind != recompute.ShortStart // Since stands for these
	})
	note := backfilled.Note{Stamp: x.stamp, Since: x.replacedSince(), Failures: x.failures,
		IsDoubted: hasCorrectedKey || lacksMoreThanStart, Inputs: make(map[string][]backfilled.Range),
		Earlier: make(map[string]int64), Kept: make(map[string]int64)}
	var saved, present []meta.Committed
	for topic, in := range x.job.Inputs {
		start := x.job.Saved(x.o.Start, topic)
		// After a reset, the savepoint has the offsets of a former repartition topic.
		isRecreated := in.IsInternal() && start != nil && start.ID != x.c.Topics.HexID(topic)
		note.IsDoubted = note.IsDoubted || isRecreated
		for n := range x.c.Topics.Count(topic) {
			p := local.Partition{Topic: topic, Number: n}
			read := backfilled.Range{End: at[p].Next}
			if !isRecreated {
				read.From = max(x.span.Ranges[p].From, x.job.StartOf(p))
			}
			if in.IsInternal() && !isRecreated {
				read.Sorting = partlyDone(start.Committed(n))
			}
			if in.IsInternal() {
				read.Sorting = append(read.Sorting, partlyDone(at[p])...)
			}
			note.Inputs[topic] = append(note.Inputs[topic], read)
			saved, present = append(saved, start.Committed(n)), append(present, at[p])
		}
	}
	if err := x.noteSorting(&note, at); err != nil {
		return err
	}
	for i, s := range x.scope.replaced() {
		if stamp := meta.BackfillStamp(s.Decl, saved); stamp > 0 {
			note.Earlier[s.Full()] = stamp
		}
		if x.Stores[i].KeptBefore > 0 || hasCorrectedKey {
			note.Kept[s.Full()] = meta.BackfillStamp(s.Decl, present)
		}
	}
	note.LastAll = meta.RecomputedAt(present)
	if x.o.All {
		letters, err := dlq.Ends(ctx, x.c)
		if err != nil {
			return err
		}
		note.Letters, note.Earlier[""] = letters, meta.RecomputedAt(saved) // for the nodes without a store
		for _, out := range filter(x.outputs, func(out *output) bool { return out.IsCorrected }) {
			note.Outputs = append(note.Outputs, out.Name)
		}
	}
	sent, err := x.sentEvents(ctx)
	if err != nil {
		return err
	}
	note.Corrections = sent
	return note.Write(ctx, x.c.Cluster)
}

// partlyDone returns the offsets of a sorted repartition topic of which a task has taken only some.
func partlyDone(c meta.Committed) []backfilled.Range {
	if c.Meta.Cursor == nil || c.Meta.Cursor.Seen <= c.Next {
		return nil
	}
	return []backfilled.Range{{From: c.Next, End: c.Meta.Cursor.Seen}}
}

// noteSorting adds the records that were waiting to be sorted. The offsets of their input are past
// them, but they can still fail, and their letters name those offsets.
func (x *execution) noteSorting(note *backfilled.Note, at recompute.Position) (err error) {
	for topic, in := range x.job.Inputs {
		if in.Sorts == nil {
			continue
		}
		var atStart, atPause map[int32]int64
		if x.job.Saved(x.o.Start, topic) != nil {
			atStart, err = x.job.FirstOrigins(topic, nil, x.o.Start)
		}
		if err == nil && !x.o.All { // else Note.Letters tells
			atPause, err = x.job.FirstOrigins(topic, at, nil)
		}
		if err != nil {
			return err
		}
		ranges := note.Inputs[in.Sorts.Name]
		for n := range ranges {
			r := &ranges[n]
			if first, waits := atStart[int32(n)]; waits {
				r.Sorting = append(r.Sorting, backfilled.Range{From: first, End: r.From})
			}
			if first, waits := atPause[int32(n)]; waits {
				r.Sorting = append(r.Sorting, backfilled.Range{From: first, End: r.End})
			}
		}
	}
	return nil
}

// unreadReplays returns the records within the span whose copies are after a position. The
// recomputation ends before these copies, so it cannot notice them.
func (p *Plan) unreadReplays(ctx context.Context, at recompute.Position) []backfilled.Record {
	isRead := func(node string, r backfilled.Record) bool {
		in, read := p.job.Inputs[r.Topic], p.span.Ranges[local.Partition{Topic: r.Topic, Number: r.Partition}]
		isOnOtherBranch := slices.ContainsFunc(p.scope.Nodes, func(n *graph.Node) bool {
			return n.Name == node && !slices.Contains(p.scope.upstream, n)
		})
		return in != nil && !in.IsInternal() && r.Offset >= read.From && !isOnOtherBranch &&
			!p.job.Replaces(local.Partition{Topic: r.Topic, Number: r.Partition}, r.Offset)
	}
	next := func(topic string, n int32) int64 {
		partition := local.Partition{Topic: topic, Number: n}
		return max(at[partition].Next, p.span.Ranges[partition].From, 0)
	}
	err := p.replays.Update(ctx, p.c, p.catalog, isRead, next)
	if err != nil { // a backfill needs no right to read dead letters, so it goes on
		p.o.Note("It is not known whether replayed dead letters are still unread, and would count twice: %v.", err)
	}
	return p.replays.Originals()
}

// nameUnreadReplays adds them to the dry run. Only a run shows whether their originals still fail.
func (p *Plan) nameUnreadReplays(ctx context.Context, at recompute.Position) {
	unread := p.unreadReplays(ctx, at)
	for _, c := range p.reach.Expected() {
		isInTopic := func(r backfilled.Record) bool { return r.Topic == c.Topic }
		if c.Kind == recompute.Replay && slices.ContainsFunc(unread, isInTopic) {
			p.MayBeMissing = appendNew(p.MayBeMissing, c.Why)
		}
	}
}

// findUnreadReplays tells the reach of those whose originals the run has counted.
func (x *execution) findUnreadReplays(ctx context.Context, at recompute.Position) {
	var way []string
	for _, n := range x.scope.upstream {
		way = append(way, n.Name)
	}
	for _, r := range x.unreadReplays(ctx, at) {
		if x.failures.Passed(&r, way) == backfilled.Yes {
			x.reach.FindReplay(r.Topic)
		}
	}
}
