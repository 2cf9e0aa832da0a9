package clocks

import (
	"slices"
	"testing"
)

// stillClock returns the state of a clock that a record has moved to 100 at the time 0, and facts
// in which its sources are at 500.
func stillClock() (*nudging, nudgeFacts) {
	n := newNudging(new(int64(-1)), new(int64(-1)))
	n.noteMove(100, 0)
	return &n, nudgeFacts{now: leastStallTimeout, clock: 100, due: 90_000, sources: idleWatermark{500, 500}, ceiling: Never,
		wallCeiling: Never, read: 100, stallTimeout: leastStallTimeout}
}

// reachOf returns how far a nudge may go after a survey.
func reachOf(n *nudging, f nudgeFacts) int64 {
	at, _ := n.decide(f)
	return min(at.own, n.ceiling)
}

func TestHowFarANudgeMayGo(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*nudgeFacts)
		want   int64
	}{
		"standing still":          {func(*nudgeFacts) {}, 500},
		"moved lately":            {func(f *nudgeFacts) { f.now-- }, -1},
		"paused":                  {func(f *nudgeFacts) { f.isPaused = true }, -1},
		"with a ceiling":          {func(f *nudgeFacts) { f.ceiling = 300 }, 300},
		"sources in the future":   {func(f *nudgeFacts) { f.wallCeiling = 200 }, 200},
		"with lag":                {func(f *nudgeFacts) { f.lag = 100 }, 300},
		"with lag, and idle":      {func(f *nudgeFacts) { f.lag, f.idle = 100, 150 }, 450},
		"with lag, and CloseIdle": {func(f *nudgeFacts) { f.lag, f.idle, f.closeIdle = 100, 70, 70 }, 570},
		"idle without CloseIdle":  {func(f *nudgeFacts) { f.idle = 70 }, 500},
		"idle for less than that": {func(f *nudgeFacts) { f.idle, f.closeIdle = 69, 70 }, 500},
		"idle":                    {func(f *nudgeFacts) { f.idle, f.closeIdle = 70, 70 }, 570},
		"idle with a ceiling":     {func(f *nudgeFacts) { f.idle, f.closeIdle, f.ceiling = 70, 70, 300 }, 370},
	} {
		n, f := stillClock()
		c.change(&f)
		if got := reachOf(n, f); got != c.want {
			t.Errorf("%s: up to %d, want %d", name, got, c.want)
		}
	}
}

func TestOnlyALaterRecordEndsAStandstill(t *testing.T) {
	for to, want := range map[int64]int64{100: 500, 101: -1} {
		n, f := stillClock()
		n.noteMove(to, 5000)
		if got := reachOf(n, f); got != want {
			t.Errorf("after a record of %d: up to %d, want %d", to, got, want)
		}
	}
}

func TestSurveysBecomeRarerWhileSourcesStandStill(t *testing.T) {
	n, f := stillClock()
	var pauses []int64
	for _, sources := range []int64{500, 500, 500, 500, 501} {
		f.sources.own = sources
		n.decide(f)
		askAt, _ := n.nextSurvey(f.now, f.stallTimeout, 0)
		pauses = append(pauses, askAt-f.now)
		f.now = askAt
	}
	if want := []int64{1000, 2000, 2500, 2500, 1000}; !slices.Equal(pauses, want) {
		t.Errorf("pauses of %v, want %v", pauses, want)
	}
}

func TestSurveyComesWhenIdleTimeReachesTheDueTime(t *testing.T) {
	n, f := stillClock()
	f.closeIdle, f.idle, f.due = 5000, 8000, 8800
	n.decide(f)
	askAt, idleAt := n.nextSurvey(f.now, f.stallTimeout, f.closeIdle)
	if want := f.now + 300; askAt != want || idleAt != want {
		t.Errorf("a survey at %d for a nudge at %d, want %d", askAt, idleAt, want)
	}
}

func TestNextOwnerContinuesTheIdleTime(t *testing.T) {
	for name, c := range map[string]struct {
		sources int64
		idle    []int64 // at the surveys of the next owner
		want    int64
	}{
		"after a restart":              {500, []int64{0, 5000}, 35_500},
		"its surveyor has counted too": {500, []int64{30_000, 35_000}, 35_500},
		"an old record is unread once": {500, []int64{0, 20_000, -1, 22_000}, 52_500},
		"after a newer record":         {600, []int64{0, 5000}, 5600},
	} {
		n, f := stillClock()
		commits := 0
		for f.closeIdle = 5000; f.idle <= 34_000; f.idle += 1000 {
			if _, mustCommit := n.decide(f); mustCommit {
				commits++
			}
		}
		next, got := newNudging(n.idleFrom, n.idleTo), int64(0)
		f.sources = idleWatermark{c.sources, c.sources}
		for _, f.idle = range c.idle {
			got = reachOf(&next, f)
		}
		if got != c.want || commits != 4 {
			t.Errorf("%s: up to %d after %d commits, want %d after 4", name, got, commits, c.want)
		}
	}
}

func TestIdleTimeOfAPauseIsNotCommitted(t *testing.T) {
	n, f := stillClock()
	f.closeIdle, f.idle, f.isPaused = 5000, 60_000, true
	n.decide(f)
	if *n.idleTo != -1 {
		t.Errorf("idle time has come to %d", *n.idleTo)
	}
}
