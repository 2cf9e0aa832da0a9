package input

import (
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// slowProducer is from how many ms on the delay of a source keeps limits back, so that its records
// do not become late. A shorter one may be only the task's own wait for the frontier.
const slowProducer = 1000

// Promise returns the watermark that an input has when Choose has returned a record of some place;
// -1 if that says nothing about the input. mostAtEnd is progress.MostAtEnd for an empty input that
// is not sorted. last is the last survey with offsets, or nil.
func (qs *Queues) Promise(input int, place, mostAtEnd int64, last *progress.Survey) int64 {
	q := &qs.all[input]
	in, permit := q.in, qs.frontiers.chosen
	if waits, _ := qs.awaitsRows(input); waits || in.Delay == graph.AnyDelay {
		return -1
	}
	switch {
	case !in.IsSorted && q.len() == 0 && mostAtEnd < place-slowProducer:
		return -1
	case !in.IsSorted || !q.started: // its head is later, or its end is confirmed
		return place
	case !q.sorted.IsExact(): // a record that waits is older than its place
		return -1
	case permit != nil:
		return min(place, permit.Holds[input])
	case last != nil: // in a replay
		return min(place, last.Hold(in))
	case in.Delay == graph.NoDelay:
		return place
	}
	return -1
}
