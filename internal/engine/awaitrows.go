package engine

import (
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// The rows of a Repartitioned table reach a task later than the records of a stream that is joined
// with it. So the stream waits, in rounds:
//
//  1. The task notes where its partitions of the stream end.
//  2. A barrier over the table's own topic passes.
//  3. Once the task has read the table's repartition topic up to the end of that survey, it takes
//     the stream up to the ends of step 1.
//
// Nothing of this is stored: a new owner begins with step 1.

// awaitedRows is the state of the rounds. Its offsets are by input.
type awaitedRows struct {
	barrier         *progress.Barrier // of the round in step 2; nil if there is none
	noted           []int64           // its ends of step 1
	streams, tables []int64           // the ends of the round in step 3
}

// awaitsRows reports whether the next record of an input must wait for rows. needsRound is set if
// no round in step 3 covers the record.
func (t *Task) awaitsRows(input int) (waits, needsRound bool) {
	q, a := &t.queues[input], &t.awaited
	if t.env.IsReplay { // it needs no rounds, since no row is in flight
		return t.Sub.Inputs[input].AwaitsRows && q.len() > 0 && t.hasAwaitedRows(), false
	}
	in := t.Sub.Inputs[input]
	if !in.AwaitsRows || !t.env.Plan.Races() || q.len() == 0 {
		return false, false
	}
	// The first record of the stream shows that the load is over.
	awaitsLoad := in.AwaitsLoad && q.partitionTime < 0
	if !awaitsLoad && (in.AwaitsOnlyLoad || t.env.MaxIdle < 0) {
		return false, false
	}
	if a.streams == nil || q.recs[q.head].Offset >= a.streams[input] {
		return true, true
	}
	for i, end := range a.tables {
		waits = waits || t.queues[i].next < end
	}
	return waits, false
}

// rowRound returns the barrier that records wait for, or nil.
func (t *Task) rowRound() *progress.Barrier {
	a := &t.awaited
	for i := range t.queues {
		if _, needs := t.awaitsRows(i); needs && a.barrier == nil {
			var origins []*graph.Input
			a.noted = nil
			for k, q := range t.queues {
				if a.noted = append(a.noted, max(q.position, q.end)); q.started {
					origins = append(origins, t.Sub.Inputs[k].AwaitedOrigins...)
				}
			}
			a.barrier = progress.NewBarrier(stagesOf(origins)...)
		}
	}
	return a.barrier
}

// stagesOf returns the stages of a barrier over some inputs, each after those that write it.
func stagesOf(inputs []*graph.Input) [][]*graph.Input {
	stages := make([][]*graph.Input, 1)
	for _, in := range inputs {
		if in.Repartition {
			stages = append(stages, []*graph.Input{in})
		} else {
			stages[0] = append(stages[0], in)
		}
	}
	return stages
}

// passRound reports whether a survey brings the round with a barrier to step 3.
func (t *Task) passRound(b *progress.Barrier, s *progress.Survey) bool {
	if b == nil || b != t.awaited.barrier || !b.Pass(s) {
		return false
	}
	tables := make([]int64, len(t.queues))
	for i, in := range t.Sub.Inputs {
		if in.AwaitedOrigins == nil || !t.queues[i].started {
			continue
		}
		end, ok := s.End(t.partitionOf(i))
		if tables[i] = end; !ok {
			return false
		}
		if t.halt.Limits != nil {
			tables[i] = min(end, t.halt.Limits[i])
		}
	}
	t.awaited = awaitedRows{streams: t.awaited.noted, tables: tables}
	return true
}
