// Package balance plans which tasks move between the workers of an instance. It has no clock, and
// does no I/O.
//
// The load of a task is the share of one worker's time that it takes, smoothed over some minutes.
// A full worker shares its time evenly, which hides how much its tasks need. So each worker is
// relieved only once between two measurements.
//
// For example, if two tasks that each need 40 % of a worker share one, and another worker is idle,
// one of them moves. Two workers swap tasks if that helps more: 45 + 45 % and 25 + 25 % become 70 %
// each. Under a steady load, tasks then stay where they are.
package balance

import (
	"maps"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/rebalance"
)

// Interval is the time between two measurements.
const Interval = time.Minute

const (
	newWeight = 0.2 // of a measurement in the smoothed load
	busyAbove = 0.6 // Relieve leaves a worker with less load alone
	idleBelow = 0.1 // if all workers have less load, it says nothing about what is to come
	// leastGain is the part of a worker's load that moves must save, so that noise moves nothing.
	leastGain = 0.1
	// settlingGain takes its place for settleFor measurements after an assignment. A placement that
	// ended just short of leastGain would waste capacity, and noise would tip it over hours later.
	settlingGain = 0.02
	settleFor    = 10
)

// Placement has the worker of each task.
type Placement map[rebalance.TaskID]int

// Loads has the load of each task, from 0 to 1.
type Loads map[rebalance.TaskID]float64

// Move sends a task to a worker.
type Move struct {
	Task rebalance.TaskID
	To   int
}

// Planner remembers the loads of an instance's tasks.
type Planner struct {
	Workers int

	loads    Loads
	paces    Paces
	settling int // measurements that are left of settleFor
}

// Measure takes the loads and paces of the last Interval, and forgets all other tasks.
func (p *Planner) Measure(measured Loads, paces Paces) {
	smoothed := maps.Clone(measured)
	for id, load := range measured {
		if old, ok := p.loads[id]; ok {
			smoothed[id] = old + newWeight*(load-old)
		}
	}
	p.loads, p.paces, p.settling = smoothed, paces, max(0, p.settling-1)
}

// Relieve returns the moves that follow a measurement.
func (p *Planner) Relieve(now Placement) []Move {
	gain := leastGain
	if p.settling > 0 {
		gain = settlingGain
	}
	l := p.layout(now)
	l.relieveAll(busyAbove, gain)
	l.separateLiveTasks()
	return movesBetween(now, l.placement())
}

// Repair returns the moves that follow an assignment. It balances the numbers of tasks only if
// loads are unknown or negligible, because that would undo the moves of Relieve.
func (p *Planner) Repair(now Placement) []Move {
	p.settling = settleFor
	l := p.layout(now)
	if slices.Max(l.sums) < idleBelow {
		return movesBetween(now, rebalance.AssignWorkers(sortedTasks(now), p.Workers, now))
	}
	for hasChanged := true; hasChanged; {
		hasChanged = l.relieveAll(idleBelow, settlingGain)
	}
	return movesBetween(now, l.placement())
}

func (p *Planner) layout(now Placement) *layout {
	l, measured := &layout{sums: make([]float64, p.Workers)}, sortedTasks(p.loads)
	for _, id := range sortedTasks(now) {
		load, isKnown := p.loads[id]
		if !isKnown {
			load = p.estimate(id.Sub, measured)
		}
		l.tasks = append(l.tasks, task{id, now[id], load, p.paces[id]})
		l.sums[now[id]] += load
	}
	l.fillBacklogs()
	return l
}

// estimate returns the mean load of the measured tasks of a sub-topology, or else of all.
func (p *Planner) estimate(sub int, measured []rebalance.TaskID) (mean float64) {
	similar := slices.DeleteFunc(slices.Clone(measured), func(id rebalance.TaskID) bool { return id.Sub != sub })
	if len(similar) == 0 {
		similar = measured
	}
	for _, id := range similar {
		mean += p.loads[id] / float64(len(similar))
	}
	return mean
}

func sortedTasks[V any](m map[rebalance.TaskID]V) []rebalance.TaskID {
	return slices.SortedFunc(maps.Keys(m), rebalance.TaskID.Compare)
}

func movesBetween(from, to Placement) (moves []Move) {
	for _, id := range sortedTasks(from) {
		if from[id] != to[id] {
			moves = append(moves, Move{id, to[id]})
		}
	}
	return moves
}
