package clocks

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// goals answers where a clock goes without a record: by a nudge while it is stalled, towards the
// place of the next record with ordering, or to the end of the input. It only allows a clock to go
// there. The agenda's next step moves it.
type goals struct {
	*host
	sources *sources
	agenda  *agenda
	places  *places
	limits  *limits

	// mayHaveNudge is set if something has changed since the task last looked for a nudge.
	mayHaveNudge bool
	ending       ending
	ledClocks    ledClocks
}

// lookForNudge is the only function that sets mayHaveNudge.
func (gl *goals) lookForNudge(is bool) { gl.mayHaveNudge = is }

// idleWatermarkForNudge returns the time that sources take for a nudge; -1 if the clock gets none.
func (gl *goals) idleWatermarkForNudge(g *gate, q *Question, s *progress.Survey) idleWatermark {
	none := idleWatermark{-1, -1}
	switch {
	case g.time == nil:
		return none
	case g.goal > g.time.Now(): // for a goal, sources at their ends hold nothing back
		return idleWatermark{Never, Never}
	case gl.firstNudgeable(g) == Never:
		return none
	case !s.HasOffsets && g.HasRemoteLenders(true): // the survey lacks their times
		return none
	}
	f := nudgeFacts{now: q.at, clock: g.time.Now(), due: gl.firstNudgeable(g), ceiling: gl.ceilingOf(g, s),
		read: gl.agenda.newest, followsRegroup: g.followsRegroup,
		closeIdle: gl.env.CloseIdle, stallTimeout: gl.stallTimeout(), isPaused: gl.halt.rests}
	f.sources, f.idle = gl.limits.newestOf(g, gl.lendersOfNudge(g, q.at), q, s)
	f.wallCeiling = gl.limits.wallCeilingOf(g, f.sources.own)
	f.lag = gl.limits.updateLag(g, s, min(f.sources.own, f.wallCeiling))
	at, mustCommit := g.decide(f)
	gl.noteChangeIf(mustCommit)
	return gl.limits.withinMaxIdle(at, f.sources, f.idle, q)
}

// lendersOfNudge returns those whose time a source takes for a nudge. Rows must not lead a stream.
// So a table whose expiry waits for the stream counts only if results wait for its deletes, or once
// the clock has been stalled for so long that the table would grow without end. See
// TestRowsExpireInTheEndWhileTheirReaderIsQuiet.
func (gl *goals) lendersOfNudge(g *gate, now int64) []progress.Lender {
	return slices.DeleteFunc(slices.Clone(g.Lenders(true)), func(l progress.Lender) bool {
		if !l.IsOnlyForExpiry(gl.mayHaveTimers) {
			return false
		}
		if now-g.movedAt < progress.LeastKept {
			return true
		}
		// Time alone is not enough. Rows that are only seconds ahead would close the windows of a
		// quiet stream, and its next record would be late.
		return !gl.env.Plan.Outgrows(l.For, g.time.Now(), gl.limits.newestKnown(g, []progress.Lender{l}))
	})
}

// ceilingOf returns the latest time of the processors upstream of a clock that give records earlier
// times than they had; Never if there is none. The time of the sources says nothing about their
// next records, which a nudge would make late. See TestNudgeDoesNotPassAProcessorThatSetsTimesBack.
func (gl *goals) ceilingOf(g *gate, s *progress.Survey) int64 {
	ceiling := int64(Never)
	for _, l := range g.Lenders(false) {
		at := s.SetBack(l.Node)
		if c := gl.agenda.processors[l.Node]; c != nil {
			at = max(at, *c.setBack)
		}
		if at >= 0 {
			ceiling = min(ceiling, at)
		}
	}
	return ceiling
}

// needsOfNudge asks while an item waits for a clock that gets no records.
func (gl *goals) needsOfNudge(x *Item, n *Needs) {
	g := gl.limits.gateOf(x.Time)
	if g.goal > x.Time.Now() {
		n.Survey.IsUrgent = true
	}
	if gl.halt.rests || gl.nudgeableAt(x) == Never {
		return
	}
	need, asked := gl.limits.needOf(g, true, n)
	askAt, idleAt := g.nextSurvey(asked, gl.stallTimeout(), gl.env.CloseIdle)
	need.At, n.IdleAt = min(need.At, askAt), min(n.IdleAt, idleAt)
}
