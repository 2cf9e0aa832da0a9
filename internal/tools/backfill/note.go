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
	note := backfilled.Note{Stamp: x.stamp, Since: x.since, Failures: x.failures,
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
