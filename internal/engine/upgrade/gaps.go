package upgrade

import (
	"context"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
)

// Reset is the advice to reset an application. Its cost comes first.
const Reset = "at the cost of all state that the inputs no longer retain, and of results that are sent again, " +
	"reset the application with the verb `reset` (docs/reset.md)"

// Gap is something that Task accepts only if gaps are allowed.
type Gap struct {
	Kind engine.Gap
	Slot int // of the store; -1 for a repartition topic
}

// Gaps returns the gaps in the state of a task.
func Gaps(ctx context.Context, g *engine.Graph, app string, s *engine.Sub, partition int32, past Past) ([]Gap, error) {
	kinds := map[kind]engine.Gap{isBehind: engine.GapBehind, isUnread: engine.GapUnread,
		recreated: engine.GapChangelog, usedSource: engine.GapChangelog}
	found, err := (&comparison{graph: g, app: app, past: past}).compareTask(ctx, s, partition, nil)
	var out []Gap
	for _, f := range found {
		if kind, ok := kinds[f.kind]; ok {
			out = append(out, Gap{kind, slices.Index(s.Stores, f.store)})
		}
	}
	return out, err
}
