// Package repair says which command can repair a store. Plans, notices and refusals all take their
// next step from For, so that none of them recommends a command that would be refused.
//
// The commands, in the order of preference:
//
//  1. backfill, which only pauses the application. A Scope says whether the topology allows it.
//  2. backfill --all, which needs a stop. It replaces any store, if results depend only on inputs.
//  3. A dual run from the earliest records. It runs any operator, but corrects no output.
//  4. savepoint restore --replace. It needs a stop, a savepoint, and the input since.
//
// The package sends no request. It only has to know whether history may be missing. How much is
// missing, and for which windows, is the question of recompute.Reach.
package repair

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
)

// Situation has the facts, beside the topology, that decide which commands are accepted. The zero
// value says that none is known.
type Situation struct {
	// KnowsInputs is set if Cut, Compacted and IsRestored are valid.
	KnowsInputs bool
	// Cut has the users' topics that may lack records which the application has read.
	Cut []string
	// Compacted has those that the brokers compact. Only reading them shows whether they lack records.
	Compacted []string
	// IsRestored is set if a restore or the start of a dual run has set the state.
	IsRestored bool

	IsAtLeastOnce bool
	// MayHaveSideEffects is set if the service is known to lack cli.Service.NoSideEffects.
	MayHaveSideEffects bool
	// IsCorrected reports whether `state erase` or `state set` has changed a store. It is nil
	// in an instance, whose start does not read the journal.
	IsCorrected func(store string) bool
}

// Restore is the repair that is left when no other is possible.
const Restore = "stop the instances, and run `savepoint restore --replace SAVEPOINT` with a savepoint from before " +
	"the affected records"

// unlessWallTimers follows the advice of a backfill that runs processors. Only a run shows on which
// clocks they set timers.
const unlessWallTimers = "; it refuses if a processor has wall-clock timers"

// For returns the next step for some stores that lack records or have wrong rows. It also repairs
// the stores downstream.
func For(g *graph.Graph, s Situation, stores ...string) string {
	scope := NewScope(g, stores...)
	if why := scope.Obstacle(); why != "" {
		return fmt.Sprintf("a backfill of this alone is not possible, because %s; %s", why, s.Rebuild(g))
	}
	upstream := scope.Flow.Upstream(nil, scope.Downstream...)
	flags, explanation := s.historyFlags(scope.Flow, upstream)
	step := fmt.Sprintf("once all instances run this build, run `backfill %s%s`%s (docs/backfill.md)",
		strings.Join(stores, " "), flags, explanation)
	if slices.ContainsFunc(upstream, isProcessor) {
		step += unlessWallTimers
		if s.IsCorrected == nil {
			step += ", and needs --start after an erasure there"
		}
	}
	return step + s.Conditions()
}

// historyFlags returns the flags that a backfill needs for the history of some nodes, and the words
// that explain them.
func (s Situation) historyFlags(f *graph.Flow, upstream []*graph.Node) (flags, explanation string) {
	const allow, start = " --allow-missing-history", " --start SAVEPOINT"
	readsCutTopic := func(n *graph.Node) bool {
		in := f.Input[n]
		return in != nil && !in.IsInternal() && slices.Contains(s.Cut, in.Name)
	}
	readsGlobalTable := func(n *graph.Node) bool { return len(n.Globals) > 0 }
	isCut := slices.ContainsFunc(upstream, readsCutTopic)
	switch {
	case slices.ContainsFunc(upstream, s.hasCorrectedState):
		return start + allow, " with a savepoint from after the last erasure, correction or restore"
	case s.IsRestored: // if it has added partitions, no flag accepts the input from before it
		return start + allow, " with a savepoint from after the last restore"
	case isCut && slices.ContainsFunc(upstream, isProcessor): // with empty state, it gives other results
		return start + allow, " with the oldest savepoint whose input is still there"
	case isCut, slices.ContainsFunc(upstream, readsGlobalTable):
		return allow, ", at the cost of the missing history in all stores that its dry run lists"
	case !s.KnowsInputs:
		return "", ", with --start and an earlier savepoint if retention has removed input"
	}
	return "", ""
}

// hasCorrectedState reports whether a node is a processor whose stores a command has changed. No
// recomputation from before that gives its results again.
func (s Situation) hasCorrectedState(n *graph.Node) bool {
	return n.IsProcessor && s.IsCorrected != nil && slices.ContainsFunc(n.Stores, s.IsCorrected)
}

// CanBackfill reports whether a backfill can replace a store, given its history. It is For's choice
// of the command, for a message that must be short.
func CanBackfill(g *graph.Graph, s Situation, store string) bool {
	scope := NewScope(g, store)
	upstream := scope.Flow.Upstream(nil, scope.Downstream...)
	return scope.Obstacle() == "" && !slices.ContainsFunc(upstream, s.hasCorrectedState)
}

// Rebuild returns the next step for state that the backfill of some stores cannot repair.
func (s Situation) Rebuild(g *graph.Graph) string {
	if ObstacleToAll(g) == "" {
		return s.WrongFunction(g)
	}
	return s.RunAgain(g)
}

// RunAgain is Rebuild for results that no recomputation gives, so that instances must.
func (s Situation) RunAgain(g *graph.Graph) string {
	between := g.Between()
	// A dual run has its own copies of these topics, so it cannot restore a table from one.
	restoresFromCopy := slices.ContainsFunc(g.Stores(), func(d *state.Decl) bool {
		return slices.Contains(between, d.Source)
	})
	switch {
	case !s.KnowsInputs, s.LacksInput(), restoresFromCopy:
		return s.Reprocess(g)
	case len(between) > 0:
		return "if no other producer writes " + strings.Join(between, ", ") +
			", rebuild all state with `dualrun start LABEL --from earliest --sole-writer`" + s.UnlessCompacted() +
			s.sideEffects()
	}
	return "rebuild all state with `dualrun start LABEL --from earliest`" + s.UnlessCompacted() + s.sideEffects()
}

// UnlessCompacted returns the condition of a rebuild from the inputs, as the end of a step.
func (s Situation) UnlessCompacted() string {
	if len(s.Compacted) == 0 {
		return ""
	}
	return "; it refuses if compaction has removed needed records of " + strings.Join(s.Compacted, ", ")
}

// Reprocess returns Restore, with what that command will ask for. Unlike a dual run, it sends past
// events to the outputs again.
func (s Situation) Reprocess(g *graph.Graph) string {
	step := Restore
	if between := g.Between(); len(between) > 0 { // only the user knows who has written the later records
		step += "; it asks where to resume " + strings.Join(between, ", ") + ", which the topology writes and reads"
	}
	isCorrected := func(d *state.Decl) bool { return s.IsCorrected != nil && s.IsCorrected(d.Name) }
	if slices.ContainsFunc(g.Stores(), isCorrected) {
		step += "; it refuses a savepoint from before an erasure that it cannot repeat"
	}
	return step
}

// LacksInput reports whether it is known that the inputs may not give all state again. After a
// restore, the state may have more than they do.
func (s Situation) LacksInput() bool { return len(s.Cut) > 0 || s.IsRestored }

// Conditions returns the settings that a backfill needs first, as the end of a step.
func (s Situation) Conditions() string {
	if s.IsAtLeastOnce {
		return "; switch to exactly-once first" + s.sideEffects()
	}
	return s.sideEffects()
}

func (s Situation) sideEffects() string {
	if !s.MayHaveSideEffects {
		return ""
	}
	return "; it needs NoSideEffects in cli.Service"
}
