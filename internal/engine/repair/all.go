package repair

import (
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// WholeScope returns the scope of `backfill --all`. Its obstacles are those of ObstacleToAll.
func WholeScope(g *graph.Graph) *Scope {
	s := NewScope(g)
	s.Downstream = s.Flow.Nodes
	return s
}

// ObstacleToAll says why the results of a topology depend on more than its inputs, or returns "".
// Only a run shows wall-clock timers.
func ObstacleToAll(g *graph.Graph) string {
	s := WholeScope(g)
	for _, n := range s.Downstream {
		var why string
		switch in := s.Flow.Input[n]; {
		case n.Holds == graph.UntilAnswer:
			why = callsService
		case in != nil && (in.Pattern != nil || in.IsMatch()):
			why = readsPattern
		case len(n.Globals) > 0:
			why = "reads a global table, which has only its present rows"
		default:
			continue
		}
		return fmt.Sprintf("operator %q %s", n.Label(), why)
	}
	return s.sinkObstacle()
}

const (
	callsService = "calls a service, whose past responses are not known"
	readsPattern = "reads a pattern, whose past topics are not known"
)

// WrongFunction returns the next step after a function has given wrong results anywhere.
func (s Situation) WrongFunction(g *graph.Graph) string {
	if ObstacleToAll(g) != "" {
		return s.Reprocess(g)
	}
	const first = "once all instances run this build, run `backfill --all"
	startAt := func(when string) string {
		return first + " --start SAVEPOINT` with a savepoint from " + when + ", in which no store lacks history"
	}
	step := first + "`"
	switch {
	case s.IsRestored:
		step = startAt("after the last restore")
	case slices.ContainsFunc(WholeScope(g).Downstream, s.hasCorrectedState):
		step = startAt("after the last erasure")
	case len(s.Cut) > 0:
		step = startAt("before the affected records")
	case !s.KnowsInputs:
		step += ", with --start and an earlier savepoint if retention has removed input"
	}
	step += " (docs/backfill.md)"
	if slices.ContainsFunc(WholeScope(g).Downstream, isProcessor) {
		step += unlessWallTimers
	}
	return step + s.UnlessCompacted() + s.Conditions()
}
