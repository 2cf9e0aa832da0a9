package progress

import (
	"cmp"
	"fmt"
	"slices"
)

// The end of the input is not an infinite time, which would empty every table with a TTL, and
// make every later record late. On Kafka, a pause carries the rounds that find a finite one. Event
// time advances in rounds, and only as far as some result needs it. In each round, all sources take
// one goal as their watermark. The tasks run until they are at rest, and report what remains.
//
//  1. The first round has no goal. Tasks read their backlog.
//  2. The second goes to the newest time of the input, so that all partitions are level.
//  3. Each further round takes the operators of the next depth, from upstream to downstream. Its
//     goal makes their last result due.
//
// Example: the last record has the time 12:03. A time-out is due at 12:20, and an hourly window
// downstream counts time-outs. The goals are 12:03, 12:20 and 13:00, however many timers there are.
//
// No round returns to an earlier depth. So the rounds end even if a periodic timer keeps opening
// new windows.

// Round is one round of the end of the input. Times are in ms.
type Round struct {
	// Input identifies the input that has ended, and is not negative. A second run over the same input
	// resumes at the round that the tasks have committed, and so advances no further than the first.
	Input int64
	Goal  int64 // -1 in the first round
	Depth int   // see Plan.Depth; 0 in the first two rounds
	// Planned is the goal with which this depth began. The results that it makes due must be sent
	// before the next depth begins.
	Planned int64
}

// FirstRound returns the round in which tasks read the rest of an input.
func FirstRound(input int64) Round { return Round{Input: input, Goal: -1} }

// Remains is what a task reports after a round.
type Remains struct {
	Committed Round     // the last one with a goal; its Input is -1 if there was none
	Newest    int64     // of the records that can reach the task's clocks; -1 if there are none
	IsBusy    bool      `json:",omitzero"` // calls or steps are under way
	Waiting   []Waiting `json:",omitzero"`
	Sub       int       `json:",omitzero"` // the ID of the task's sub-topology; 0.5.0 never sets it
}

// Waiting describes the results that wait in one operator of a task.
type Waiting struct {
	Node        string
	Depth       int
	First, Last int64 // the least goals that make the first and the last result due
	AreTimers   bool  `json:",omitzero"`
}

// Next returns the round that follows r, given the reports of all tasks. If nothing is left to do,
// it returns r and isDone.
func (r Round) Next(tasks []Remains) (next Round, isDone bool, err error) {
	var waiting []Waiting
	for _, t := range tasks {
		if t.IsBusy {
			return r, false, nil
		}
		waiting = append(waiting, t.Waiting...)
	}
	if r.Goal < 0 {
		next = r.second(tasks)
		return next, next.Goal < 0, nil
	}
	isOverdue := func(w Waiting) bool { return w.Depth == r.Depth && w.First <= r.Planned }
	if i := slices.IndexFunc(waiting, isOverdue); i >= 0 {
		next, err = r.extended(waiting, waiting[i])
		return next, false, err
	}
	deeper := slices.DeleteFunc(waiting, func(w Waiting) bool { return w.Depth <= r.Depth })
	if len(deeper) == 0 {
		return r, true, nil
	}
	r.Depth = slices.MinFunc(deeper, func(a, b Waiting) int { return a.Depth - b.Depth }).Depth
	for _, w := range deeper {
		if w.Depth == r.Depth {
			r.Goal = max(r.Goal, w.Last)
		}
	}
	r.Planned = r.Goal
	return r, false, nil
}

// second returns the round after the first, or the latest one that an earlier run has begun.
func (r Round) second(tasks []Remains) Round {
	var begun []Round
	for _, t := range tasks {
		r.Goal = max(r.Goal, t.Newest)
		if t.Committed.Input == r.Input {
			begun = append(begun, t.Committed)
		}
	}
	if len(begun) == 0 {
		return r
	}
	return slices.MaxFunc(begun, func(a, b Round) int { return cmp.Or(a.Depth-b.Depth, cmp.Compare(a.Goal, b.Goal)) })
}

// extended returns r with a later goal, for a result that the planned one did not release. Periodic
// timers or deletes have filled an operator upstream again, whose hold keeps the watermark back.
func (r Round) extended(waiting []Waiting, overdue Waiting) (Round, error) {
	next := r
	for _, w := range waiting {
		if w.Depth < r.Depth && !w.AreTimers {
			next.Goal = max(next.Goal, w.Last)
		}
	}
	if next == r {
		return r, fmt.Errorf("operator %q still holds results that are due; check the notices of the application, "+
			"and try again. If it fails again, check whether the topology reads a topic that it writes, "+
			"because results behind a TTL or a timer can wait for that topic", overdue.Node)
	}
	return next, nil
}
