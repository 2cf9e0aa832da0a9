//go:build scenarios

package simulator

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/testing/catalog"
	"github.com/kolkstreams/kolk/internal/tools/plan"
)

// Simulation is a kind of history, with its own oracle.
type Simulation string

// The simulations.
const (
	Faults   Simulation = "faults"   // exactly-once and NewStrict, without commands: catalog.Case.CheckExact
	Commands Simulation = "commands" // exactly-once, with commands and deploys: catalog.Case.Check
	Repeats  Simulation = "repeats"  // at-least-once, without commands: catalog.Case.CheckRepeated
	Bugs     Simulation = "bugs"     // exactly-once, with a wrong function and its repair: compareWithTwin
)

// Simulations are all of them, in the order in which they run.
var Simulations = []Simulation{Faults, Commands, Repeats, Bugs}

// Names returns the names of the simulation's histories for some seeds.
func (k Simulation) Names(seeds []string) (names []string) {
	for _, seed := range seeds {
		if k != Commands {
			seed += "+" + string(k)
		}
		names = append(names, seed)
	}
	return names
}

// faultWeights has the moves of Faults and Repeats, and how often each is drawn.
var faultWeights = map[string]int{
	"kill": 6, lostOutputMove: 3, lostWritesMove: 2, downtimeMove: 2, "abort": 4, "lost response": 4,
	"join": 3, "drain": 3, workersMove: 2, copyMove: 1, "cut": 2, removalMove: 2, oldOffsetsMove: 1,
	"outage": 3, "slow partition": 3, "slow broker": 2, "new leader": 1, "slow record": 1, "slow call": 1, sinkMove: 1,
}

func drawFaults(seed uint64) *History {
	h, r := drawWithoutCommands(Faults, catalog.DrawWithBadRecords(seed), seed)
	if r.IntN(12) == 0 {
		h.Settings.Backlog, h.Settings.StartsAfter = len(h.Case.Bursts), untilDatesPass
	}
	return h
}

func drawRepeats(seed uint64) *History {
	h, r := drawWithoutCommands(Repeats, catalog.DrawRepeated(seed), seed)
	// These need transactions. Without them nobody removes another's member, or notices an old offset.
	h.leaveOut("abort")
	h.leaveOut(removalMove)
	h.leaveOut(oldOffsetsMove)
	// The default interval is longer than most histories have input.
	h.Settings.CommitEvery = pick(r, 0, 100*ms, 300*ms, 2000*ms)
	h.Settings.LongIntervals = false
	h.Settings.StartsUnordered = !h.Case.IsWatched() && r.IntN(3) == 0
	return h
}

// drawWithoutCommands gives a case the usual settings, and faults as its only moves. It returns the
// random numbers for further draws.
func drawWithoutCommands(k Simulation, c *catalog.Case, seed uint64) (*History, *rand.Rand) {
	h := drawAround(c, seed, "kill") // with a forced move, the case does not grow
	h.Simulation, h.Moves = k, nil
	h.Settings.Callers, h.Settings.StartsUnordered = false, false

	var faults []string
	for _, name := range slices.Sorted(maps.Keys(faultWeights)) {
		faults = append(faults, slices.Repeat([]string{name}, faultWeights[name])...)
	}
	r := rand.New(rand.NewPCG(seed, 1<<38))
	for range pick(r, 1, 2, 3, 4, 6, 8) {
		h.Moves = append(h.Moves, h.drawMove(r, pick(r, faults...)))
	}
	slices.SortStableFunc(h.Moves, func(a, b Move) int { return a.Burst - b.Burst })

	if h.has(lostWritesMove) || h.has(copyMove) {
		h.Settings.OnDisk, h.Settings.CheckpointEvery = true, 1000*ms
	}
	if h.has(workersMove) {
		h.Settings.MoreWorkers = max(1, h.Settings.MoreWorkers)
	}
	return h, r
}

// judge returns the verdict of the history's simulation on what the outputs have now.
func (s *run) judge() error {
	o := s.observed()
	switch {
	case s.isVoid():
		return nil
	case s.Simulation == Faults:
		return s.Case.CheckExact(o.Outputs, s.keptRecords(), o.Alerts, o.Backlog, o.Timing)
	case s.Simulation == Bugs:
		return s.compareWithTwin()
	case s.Simulation == Repeats:
		return s.Case.CheckRepeated(o)
	}
	err := s.Case.Check(o)
	s.isUnjudged = err != nil && s.versions.explains(err)
	if s.isUnjudged {
		return nil
	}
	return err
}

// isVoid reports whether the simulator's own producer has broken the delay that a history of Faults
// declares. Its results then count neither way.
func (s *run) isVoid() bool { return (s.Simulation == Faults || s.Simulation == Bugs) && s.wasUnsteady }

// KeptOut names the operators that have not occurred in the histories of Faults, each with the
// lines of plan that keep it out. Those without such a line are unexplained.
func (c *Coverage) KeptOut() (report string, unexplained []string) {
	var b strings.Builder
	for _, name := range catalog.ReleasedOperators() {
		if c.operators[name] > 0 {
			continue
		}
		var lines []string
		if top, err := catalog.WithOperator(name); err == nil {
			lines = plan.DescribeOrder(graph.GraphOf(top))
		}
		if len(lines) == 0 {
			unexplained = append(unexplained, name)
			continue
		}
		fmt.Fprintf(&b, "%s has not occurred; plan says: %s\n", name, strings.Join(lines, " "))
	}
	return b.String(), unexplained
}
