package reconcile

import (
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
)

// A task releases a held record when a later one comes, or when it is nudged. The log does not say
// when that was, so behind a repartition topic the records of two such tasks may meet in either
// order, also with ordering. The orders of order.go do not show that: they nudge all tasks at the
// end, whichever partition they read first.
//
// So two more recomputations let the tasks take turns, forwards and backwards. In its turn, a task
// reads its streams and releases all that it has released in the application. These two are
// compared only with each other. A row then changes by the order of the tasks alone, and one that
// does not depend on that, such as a sum, gets no excuse.

// mostTurns limits the turns of a sub-topology, since each costs commits of all tasks. Beyond it,
// neighbours share a turn. They are never swapped, so their order can still make a row differ.
const mostTurns = 32

// meetsReleased reports whether records that several tasks have held may meet on the way to a
// target, in an order that the log leaves open.
func (v *view) meetsReleased(t *tally) bool {
	holds := func(n *graph.Node) bool { return n.Holds == graph.UntilEventTime || v.hasTimers[n] }
	return !t.isInOrder && t.upstream.has(func(n *graph.Node) bool {
		mixesTasks := t.isAsked || v.Input[n] != nil && v.Input[n].Repartition
		return mixesTasks && v.upstream(n).has(holds)
	})
}

// tryTurns marks the keys whose rows depend on the order in which tasks release records.
func (j *job) tryTurns(v *view, tallies []*tally) error {
	tallies = slices.DeleteFunc(slices.Clone(tallies), func(t *tally) bool { return !v.meetsReleased(t) })
	if len(tallies) == 0 {
		return nil
	}
	o := j.live()
	o.Disorder, o.IsLazy = 0, true
	// Without a rank, ordering would sort the records again, and its clocks would find many late.
	o.Rank = func(local.Partition) int { return 0 }
	first, err := j.tryOrder(v, o, j.turns(v, false), tallies, nil)
	if err != nil {
		return err
	}
	second, err := j.tryOrder(v, o, j.turns(v, true), tallies, first)
	if err != nil {
		return err
	}
	return second.Discard()
}

// turns returns the goals at which one task after the other has done its work. The last is
// lastGoal.
func (j *job) turns(v *view, isBackwards bool) []local.Goal {
	s := j.newSchedule(v)
	readers := slices.Clone(j.graph.Subs)
	if isBackwards {
		slices.Reverse(readers)
	}
	for _, sub := range readers {
		for _, tasks := range j.takingTurns(sub, isBackwards) {
			s.read(sub, tasks)
			if !isFedByTasks(sub) {
				s.release(sub, tasks)
			}
			s.endTurn()
		}
	}
	// These wait until all input is read, or their clocks would make the rest of it late. See
	// TestReleasedRecordsDoNotExcuseWrongWindows.
	for _, sub := range j.graph.UpstreamFirst() {
		if !isFedByTasks(sub) {
			continue
		}
		for _, tasks := range j.takingTurns(sub, isBackwards) {
			s.release(sub, tasks)
			s.endTurn()
		}
	}
	return append(s.goals, s.last)
}

func isFedByTasks(sub *graph.Sub) bool {
	return slices.ContainsFunc(sub.Inputs, (*graph.Input).HasUpstream)
}

// takingTurns returns the partitions of a sub-topology's tasks, by turn.
func (f *facts) takingTurns(sub *graph.Sub, isBackwards bool) [][]int32 {
	all := f.partitionsOf(sub.Nodes[0])
	turns := slices.Collect(slices.Chunk(all, max(1, (len(all)+mostTurns-1)/mostTurns)))
	if isBackwards {
		slices.Reverse(turns)
	}
	return turns
}

// schedule approaches the last goal of a recomputation in turns.
type schedule struct {
	app        string
	last, next local.Goal
	hasWork    bool // next is beyond the last of goals
	goals      []local.Goal
}

// newSchedule returns one in which no watermark moves a clock, and only joined tables are read. A
// task must have their rows before another one sends it records. Otherwise the turns would decide
// whether a record finds its row, which would excuse any wrong join.
func (j *job) newSchedule(v *view) *schedule {
	s := &schedule{app: j.Env.App, last: j.lastGoal(v), next: j.source.Goal(nil)}
	tables := j.tableInputs()
	isBehindTopic := func(join *graph.Node) bool { return isFedByTasks(j.Sub[join]) }
	for p, r := range v.Ranges {
		s.next.Offsets[p] = r.From
		isTable := j.inputs[p.Topic] != nil && tables[p.Topic] != nil
		if isTable && slices.ContainsFunc(tables[p.Topic].joins, isBehindTopic) {
			s.next.Offsets[p], s.hasWork = r.End, true
		}
	}
	for _, sub := range j.graph.Subs {
		for _, task := range j.partitionsOf(sub.Nodes[0]) {
			s.next.Clocks[sub.TaskID(task)] = nil
		}
	}
	s.endTurn()
	return s
}

// read lets some tasks read the users' topics to their ends.
func (s *schedule) read(sub *graph.Sub, tasks []int32) {
	for _, in := range sub.Inputs {
		for _, task := range tasks {
			p := local.Partition{Topic: in.Full(s.app), Number: task}
			if !in.IsInternal() && s.next.Offsets[p] < s.last.Offsets[p] {
				s.next.Offsets[p], s.hasWork = s.last.Offsets[p], true
			}
		}
	}
}

// release lets the clocks of some tasks go as far as those of the application.
func (s *schedule) release(sub *graph.Sub, tasks []int32) {
	for _, task := range tasks {
		id := sub.TaskID(task)
		delete(s.next.Clocks, id)
		if committed, isKnown := s.last.Clocks[id]; isKnown {
			s.next.Clocks[id] = committed
		}
	}
	s.hasWork = true
}

func (s *schedule) endTurn() {
	if s.hasWork {
		s.goals = append(s.goals, local.Goal{Offsets: maps.Clone(s.next.Offsets), Clocks: maps.Clone(s.next.Clocks)})
	}
	s.hasWork = false
}
