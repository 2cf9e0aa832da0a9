package clocks

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// This file has what the gates keep for nudges. The goals decide on those.

// movedTo returns how far records have moved the clock. Those past its limit, such as the rows of a
// table, have not: it is stalled, however many come. Its results would never come otherwise. See
// TestRowsDoNotKeepAWaitingJoinFromItsNudge.
func (g *gate) movedTo() int64 { return min(g.time.Received(), g.limit) }

// noteMoves notes which clocks records have moved since the last call.
func (lim *limits) noteMoves(now int64) {
	for _, g := range lim.gates {
		if g.time == nil {
			continue
		}
		hasMoved := g.noteMove(g.movedTo(), now)
		if !hasMoved {
			continue
		}
		// The stall has ended. A nudge by an earlier survey could make the next records late.
		for i := range g.watermarks {
			g.watermarks[i].nudge = -1
		}
	}
}

func (lim *limits) hasAnyGoal() bool {
	return slices.ContainsFunc(lim.gates, func(g *gate) bool { return g.goal >= 0 })
}

// find returns the time for the gate's clock, or none.
func (g *gate) find(times map[string]int64, none int64) int64 {
	for _, name := range append([]string{g.name}, g.stores...) {
		if at, ok := times[name]; ok {
			return at
		}
	}
	return none
}

// setGoal gives each gate its times.
func (lim *limits) setGoal(to Goal) {
	for _, g := range lim.gates {
		if goal := g.find(to.AtLeast, -1); goal != g.goal {
			g.goal = goal
			// These were derived for the former goal, and could take the clock too far without it.
			for i := range g.watermarks {
				g.watermarks[i].nudge, lim.surveys.pending[i] = -1, nil
			}
		}
		if most := g.find(to.AtMost, Never); most != g.atMost {
			g.atMost = most
			lim.staleIf(len(lim.active) > 0)
		}
	}
}

// postponeGates takes the time of a pause, in ms, off the time that the clocks have been stalled.
func (lim *limits) postponeGates(by int64) {
	for _, g := range lim.gates {
		g.movedAt += by
	}
}

// raiseWatermark says that no record of an input before a time will reach the gate.
func (g *gate) raiseWatermark(input int, to int64) {
	g.watermarks[input].limit = max(g.watermarks[input].limit, to)
}

// oldestHold returns the oldest hold upstream of a gate, without those of some nodes, or Never.
func (lim *limits) oldestHold(g *gate, isIgnored func(*graph.Node) bool) int64 {
	b := lim.bind(g.Inputs...)
	for k, term := range b.formula.Terms {
		if isIgnored(term.Node) {
			b.origins[k].holds = nil
		}
	}
	return b.least(func(int) int64 { return Never }).At
}
