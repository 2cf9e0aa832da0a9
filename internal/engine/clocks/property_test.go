package clocks

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/testing/sketch"
)

// This test gives the clocks of one task random histories of records, surveys, answers to calls,
// commits, rollbacks, new owners and a deploy. These properties must hold in each:
//
//   - No clock goes back. After a rollback or a move, each has the time of the last commit.
//   - Work runs once, in order, and not before it is due. None that is due waits while the task has
//     nothing to do, and all has run at the end. Only what is committed counts.
//   - No limit is stale. None is too late either, so no record is behind a clock that it reaches.
//
// simtask_test.go calls the package as a task would, and simoperators_test.go has the operators.

// simCase is a graph for sketch.Graph. The task is of its last sub-topology.
type simCase struct {
	text      string
	closeIdle int64
}

// simRepartition begins a graph whose input "r" has several writers, and thus needs a watermark.
const simRepartition = "orders > @r; "

var simCases = []simCase{
	{text: "a > hold1 > hold2 > !out"},
	{text: "a > hold > process > timer > !out"},
	{text: "a > process > ttl > hold > !out, b > hold"},
	{text: "a > timer1 > !out, a > timer2 > !more"},
	{text: "a > call > process > !out"},
	{text: "a > process > !out", closeIdle: 5},
	{text: "a > hold > timer > !out", closeIdle: 50},
	{text: simRepartition + "r > hold > process > !out"},
	{text: simRepartition + "r > timer > hold > !out"},
	{text: simRepartition + "r > process1 > hold > !out, r > process2 > hold"},
	{text: simRepartition + "r > call > hold > timer > !out"},
	// Deletes start calls, for which the record that has made them due must wait.
	{text: simRepartition + "r > ttl > call > process > !out, r > process, ttl > hold > !deletes"},
}

const simSeeds, simEvents = 25, 120

func TestClocksKeepTheirInvariantsInRandomHistories(t *testing.T) {
	for _, c := range simCases {
		t.Run(c.text, func(t *testing.T) {
			for seed := range uint64(simSeeds) {
				s := newSimulation(t, c, seed)
				for range simEvents {
					s.doRandomEvent()
				}
				s.finish()
			}
		})
	}
}

func (s *simulation) doRandomEvent() {
	switch n := s.random.IntN(100); {
	case n < 22:
		s.pass(s.random.Int64N(40))
		s.produce(s.random.IntN(len(s.logs)))
	case n < 30:
		s.fetch()
	case n < 35:
		s.moveUpstream(s.upstream + s.random.Int64N(s.now-s.upstream+1))
	case n < 40:
		s.catchUp()
	case n < 44:
		s.ask() // the answer comes later, when it may be out of date
	case n < 52:
		s.ask()
		s.answer()
	case n < 57:
		s.answer()
	case n < 62:
		s.endCalls(1 + s.random.IntN(3))
	case n < 70:
		s.run(1 + s.random.IntN(3)) // so that the next event may come between two steps
	case n < 82:
		s.run(simMostSteps)
	case n < 84:
		s.pass(s.stallTime())
	case n < 93:
		s.commit()
	case n < 96:
		s.rollback()
	case n < 99:
		s.changeOwner()
	default:
		s.deploy()
	}
}

// catchUp lets the task finish all that it has, and then takes the watermark past its records. The
// next record then makes much due at once. Single events would seldom lead there.
func (s *simulation) catchUp() {
	s.answer()
	s.fetch()
	s.endCalls(math.MaxInt)
	s.run(simMostSteps)
	s.endCalls(0)
	s.pass(s.random.Int64N(2 * sketch.Life))
	s.moveUpstream(s.now)
	s.ask()
	s.answer()
}

// stallTime returns after how many ms without a record a clock is surely stalled.
func (s *simulation) stallTime() int64 {
	if s.closeIdle > 0 {
		return s.closeIdle + 2*sketch.Life
	}
	return leastStallTimeout + surveyAtRest
}

// finish lets time pass until all work of the history must have run. The task gets only the surveys
// that it asks for, and further records only if its clocks are not nudged.
func (s *simulation) finish() {
	// The work of a record can lead to later work in each operator downstream.
	horizon := s.now + 3*sketch.Life
	isNudged := s.closeIdle > 0 || strings.HasPrefix(s.text, simRepartition)
	s.answer()
	s.endCalls(math.MaxInt)
	for round := 0; s.firstWaiting() <= horizon || round == 0; round++ {
		s.require(round < 100, "work that is due at %d never runs", s.firstWaiting())
		s.pass(s.stallTime())
		s.moveUpstream(s.now)
		for i := 0; !isNudged && i < len(s.logs); i++ {
			s.produce(i)
		}
		s.fetch()
		s.run(simMostSteps)
		s.commit()
		n := s.clocks.Needs(s.now)
		if n.Survey.IsUrgent || n.Ends.IsUrgent || min(n.Survey.At, n.Ends.At) <= s.now {
			s.ask()
			s.answer()
			s.run(simMostSteps)
		}
	}
	s.commit()
	for i, log := range s.logs {
		s.require(s.saved.taken[i] == len(log), "input %d has %d records, of which the task has taken %d",
			i, len(log), s.saved.taken[i])
	}
}

// firstWaiting returns the earliest due time of all work in the operators, or Never.
func (s *simulation) firstWaiting() int64 {
	first := int64(Never)
	for _, o := range s.operators {
		first = min(first, o.due())
	}
	return first
}

// clockTimes returns the time of each clock, by name.
func (s *simulation) clockTimes() map[string]int64 {
	times := map[string]int64{"stream time": s.clocks.StreamTime()}
	for _, g := range s.clocks.limits.gates {
		if g.time != nil {
			times[g.name] = g.time.Now()
		}
	}
	return times
}

func (s *simulation) checkNoClockIsBack() {
	if problem := s.checker.FindClockBack(s.clocks.View()); problem != "" {
		s.fail("%s", problem)
	}
}

func (s *simulation) checkClocksAreCommitted() {
	times := s.clockTimes()
	s.require(maps.Equal(times, s.savedTimes), "the clocks are %v, but were %v at the commit", times, s.savedTimes)
	s.checker = Checker{}
	s.checkNoClockIsBack()
}

// checkRest is called when the task has nothing to do.
func (s *simulation) checkRest() {
	problem := s.clocks.View().FindStaleLimit()
	s.require(problem == "", "%s", problem)
	for _, o := range s.operators {
		o.checkNothingIsDue()
	}
	// A task whose calls are full computes its limits only when one has ended.
	isPutOff := s.calls.IsFull() && s.clocks.HasOldHolds()
	for _, g := range s.clocks.limits.gates {
		if g.time == nil || isPutOff {
			continue
		}
		least := s.leastLimit(g.node)
		s.require(g.limit >= least, "the limit of %s is %d, but nothing before %d can reach it", g.name, g.limit, least)
		reach := min(g.limit, g.time.Received())
		s.require(g.time.Now() >= reach, "%s has stopped at %d, before %d", g.name, g.time.Now(), reach)
	}
}

// leastLimit returns a time that the limit of a node's clock must have reached. It goes by the
// test's own surveys and operators, and uses no formula of the package.
func (s *simulation) leastLimit(n *graph.Node) int64 {
	least := int64(Never)
	for i, in := range s.sub.Inputs {
		if slices.Contains(n.Upstream(), in.Node) {
			least = min(least, s.knownWatermark(i))
		}
	}
	for _, o := range s.operators {
		if o.node != n && slices.Contains(n.Upstream(), o.node) {
			least = min(least, o.Hold())
		}
	}
	return least
}

// knownWatermark returns the latest watermark of an input that the task knows and may use, or -1.
func (s *simulation) knownWatermark(input int) int64 {
	known := int64(-1)
	for _, w := range s.answered {
		if s.sub.Inputs[input].HasUpstream() && s.state.taken[input] >= w.ends[input] {
			known = max(known, w.upstream)
		}
	}
	return known
}

func newSimulation(t *testing.T, c simCase, seed uint64) *simulation {
	s := &simulation{t: t, simCase: c, seed: seed, random: rand.New(rand.NewPCG(seed, 0)), now: 1000, upstream: 900}
	s.open()
	s.commit()
	return s
}

// note adds an event to the history that a failure prints.
func (s *simulation) note(event string, number int64) {
	s.history = append(s.history, simEvent{event, number})
}

type simEvent struct {
	name   string
	number int64
}

func (s *simulation) require(holds bool, format string, args ...any) {
	if !holds {
		s.fail(format, args...)
	}
}

func (s *simulation) fail(format string, args ...any) {
	s.t.Fatalf("seed %d: %s\n%slast events: %v", s.seed, fmt.Sprintf(format, args...), s.clocks.View().ClockTable(),
		s.history[max(0, len(s.history)-40):])
}
