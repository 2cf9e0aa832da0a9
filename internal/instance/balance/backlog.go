package balance

import "github.com/kolkstreams/kolk/rebalance"

// Pace says how a task has kept up with its input.
type Pace int

// The paces of a task during one measurement.
const (
	Idle   Pace = iota // it had no records
	Live               // it kept up, or waited for something other than its worker
	Behind             // it had a backlog, and would have used more of its worker
)

// Paces has the pace of each task.
type Paces map[rebalance.TaskID]Pace

// roomBelow is the load up to which a worker takes live tasks from one with a backlog. It is less
// than busyAbove, so that they stay.
const roomBelow = 0.5

// backlogLoads returns for each worker the load of its tasks that are behind.
func (l *layout) backlogLoads() []float64 {
	loads := make([]float64, len(l.sums))
	for _, t := range l.tasks {
		if t.pace == Behind {
			loads[t.worker] += t.load
		}
	}
	return loads
}

// fillBacklogs gives the tasks that are behind the rest of their worker's time. That has gone into
// commits, and is no room for other tasks.
func (l *layout) fillBacklogs() {
	for worker, behind := range l.backlogLoads() {
		rest := 1 - l.sums[worker]
		if behind == 0 || rest <= 0 {
			continue
		}
		for i, t := range l.tasks {
			if t.worker == worker && t.pace == Behind {
				l.tasks[i].load += rest * t.load / behind
			}
		}
		l.sums[worker] = 1
	}
}

// separateLiveTasks moves live tasks away from backlogs, however light they are. They need frequent
// commits and a backlog needs rare ones, so on one worker either of them suffers.
func (l *layout) separateLiveTasks() {
	behind := l.backlogLoads()
	for i, t := range l.tasks {
		if t.pace != Live || behind[t.worker] == 0 {
			continue
		}
		to, least := t.worker, roomBelow-t.load
		for worker, sum := range l.sums {
			if behind[worker] == 0 && sum < least {
				to, least = worker, sum
			}
		}
		l.move(i, to)
	}
}
