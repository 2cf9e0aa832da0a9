package upgrade

import (
	"context"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// Reset is the advice to reset an application. Its cost comes first.
const Reset = "at the cost of all state that the inputs no longer retain, and of results that are sent again, " +
	"reset the application with the command `reset` (docs/reset.md)"

// Gap is something that Task accepts only if gaps are allowed.
type Gap struct {
	Kind meta.Gap
	Slot int // of the store; -1 for a repartition topic
}

// Gaps returns the gaps in the state of a task.
func Gaps(ctx context.Context, g *graph.Graph, app string, s *graph.Sub, partition int32, past Past) ([]Gap, error) {
	kinds := map[kind]meta.Gap{isBehind: meta.GapBehind, isUnread: meta.GapUnread,
		recreated: meta.GapChangelog, usedSource: meta.GapChangelog, copied: meta.GapCopied}
	found, err := (&comparison{graph: g, app: app, past: history{past, app}}).compareTask(ctx, s, partition, nil)
	var out []Gap
	for _, f := range found {
		if kind, ok := kinds[f.kind]; ok {
			out = append(out, Gap{kind, slices.Index(s.Stores, f.store)})
		}
	}
	return out, err
}
