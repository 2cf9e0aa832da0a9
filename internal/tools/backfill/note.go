package backfill

import (
	"context"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/tools/backfilled"
	"github.com/kolkstreams/kolk/internal/tools/dlq"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// watchFailures makes some hooks collect the dead letters of the recomputation too.
func (x *execution) watchFailures(h *local.Hooks) {
	produced := h.Produced
	h.Produced = func(topic string, partition int32, r engine.Record) error {
		if slices.Contains(x.c.DeadLetters, topic) {
			node, failed := dlq.Failure(r)
			if in := x.job.Inputs[failed.Topic]; in != nil && slices.Contains(x.scope.upstream, in.Node) {
				failed.IsInternal = in.IsInternal()
				x.failures.Add(node, failed)
			}
		}
		return produced(topic, partition, r)
	}
}

// writeNote tells later commands which records the new rows have.
func (x *execution) writeNote(ctx context.Context, at recompute.Position) error {
	note := backfilled.Note{Stamp: x.stamp, Since: x.replacedSince(), Failures: x.failures,
		Inputs: make(map[string][]backfilled.Range), Earlier: make(map[string]int64)}
	var saved []meta.Committed
	for topic := range x.job.Inputs {
		for n := range x.c.Topics.Count(topic) {
			p := local.Partition{Topic: topic, Number: n}
			from := max(x.span.Ranges[p].From, x.job.StartOf(p))
			note.Inputs[topic] = append(note.Inputs[topic], backfilled.Range{From: from, End: at[p].Next})
			saved = append(saved, x.job.Saved(x.o.Start, topic).Committed(n))
		}
	}
	for _, s := range x.scope.replaced() {
		if stamp := backfilled.Stamp(s.Decl, saved); stamp > 0 {
			note.Earlier[s.Full()] = stamp
		}
	}
	return note.Write(ctx, x.c.Cluster)
}

// checkUnreadReplays refuses to count a record whose replayed copy the application has yet to read.
// The recomputation ends before that copy, so it cannot notice it.
func (x *execution) checkUnreadReplays(ctx context.Context) error {
	if len(x.c.DeadLetters) == 0 {
		return nil
	}
	offsets, err := x.c.Offsets(ctx, false)
	if err != nil {
		return err
	}
	var way []string
	for _, n := range x.scope.upstream {
		way = append(way, n.Name)
	}
	isCounted := func(node string, r backfilled.Record) bool {
		in, read := x.job.Inputs[r.Topic], x.span.Ranges[local.Partition{Topic: r.Topic, Number: r.Partition}]
		if in == nil || in.IsInternal() || r.Offset < read.From || !slices.Contains(way, node) {
			return false
		}
		return x.reach.NeedsEachRecord(in.Node) && x.failures.Passed(&r, way) == backfilled.Yes
	}
	next := func(topic string, n int32) int64 { return offsets.At(topic, n).Next }
	// Without an answer the backfill goes on: it needs no right to read dead letters.
	ids, _ := dlq.UnreadReplays(ctx, x.c, isCounted, next)
	if len(ids) == 0 {
		return nil
	}
	return savepoint.Refuse("dead letter %s was replayed, and the application has yet to read the copy, so the "+
		"record would count twice; let the application process the replay instead", ids[0])
}
