package input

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
func (qs *Queues) awaitsRows(input int) (waits, needsRound bool) {
	q, a := &qs.all[input], &qs.awaited
	in := q.in
	if qs.config.IsReplay { // it needs no rounds, since no row is in flight
		return in.AwaitsRows && q.len() > 0 && qs.hasAwaitedRows(), false
	}
	if !in.AwaitsRows || !qs.config.Plan.Races() || q.len() == 0 {
		return false, false
	}
	// The first record of the stream shows that the load is over.
	awaitsLoad := in.AwaitsLoad && q.partitionTime < 0
	if !awaitsLoad && (in.AwaitsOnlyLoad || qs.config.MaxIdle < 0) {
		return false, false
	}
	if a.streams == nil || q.recs[q.head].Offset >= a.streams[input] {
		return true, true
	}
	for i, end := range a.tables {
		waits = waits || qs.all[i].next < end
	}
	return waits, false
}

// RowRound returns the barrier that records wait for, or nil. It begins a round if one is needed.
func (qs *Queues) RowRound() *progress.Barrier {
	a := &qs.awaited
	for i := range qs.all {
		if _, needs := qs.awaitsRows(i); needs && a.barrier == nil {
			var origins []*graph.Input
			for k := range qs.all {
				if q := &qs.all[k]; q.started {
					origins = append(origins, q.in.AwaitedOrigins...)
				}
			}
			a.noted = qs.knownEnds()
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
func (qs *Queues) passRound(b *progress.Barrier, s *progress.Survey) bool {
	if b == nil || b != qs.awaited.barrier || !b.Pass(s) {
		return false
	}
	tables := make([]int64, len(qs.all))
	for i, in := range qs.config.Sub.Inputs {
		if in.AwaitedOrigins == nil || !qs.all[i].started {
			continue
		}
		end, ok := s.End(qs.all[i].partition)
		if !ok {
			return false
		}
		tables[i] = end
		if qs.halt.Limits != nil {
			tables[i] = min(end, qs.halt.Limits[i])
		}
	}
	qs.awaited = awaitedRows{streams: qs.awaited.noted, tables: tables}
	return true
}

// hasAwaitedRows reports whether a queue has rows for which streams wait.
func (qs *Queues) hasAwaitedRows() bool {
	for i, in := range qs.config.Sub.Inputs {
		if in.AwaitedOrigins != nil && !in.AwaitsRows && qs.all[i].len() > 0 {
			return true
		}
	}
	return false
}
