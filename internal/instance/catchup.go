package instance

import (
	"context"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// CatchUp is Worker.CatchUp for an instance that is alone, and has at most one worker.
func (in *Instance) CatchUp(ctx context.Context) ([]clocks.Pending, bool) {
	if len(in.workers) == 0 {
		return nil, true
	}
	return in.workers[0].CatchUp(ctx)
}

// SetRound is Worker.SetRound for such an instance.
func (in *Instance) SetRound(ctx context.Context, r *progress.Round) {
	for _, w := range in.workers {
		w.SetRound(ctx, r)
	}
}

// Remains is Worker.Remains for such an instance.
func (in *Instance) Remains(ctx context.Context) ([]progress.Remains, bool) {
	if len(in.workers) == 0 {
		return nil, true
	}
	return in.workers[0].Remains(ctx)
}

// HasCopied reports whether all global tables of a topic have a record.
func (in *Instance) HasCopied(topic string, partition int32, offset int64) bool {
	return in.globals.Has(topic, partition, offset)
}

// HasMatched reports whether a pattern has found a topic. If not, the instance looks again soon.
func (in *Instance) HasMatched(topic string) bool {
	g := in.env.Cluster.Resolved()
	if slices.ContainsFunc(g.Reading(g.Anchors()), func(i *graph.Input) bool { return i.Match.Topic == topic }) {
		return true
	}
	in.env.Patterns.Wake()
	return false
}
