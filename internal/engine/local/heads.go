package local

import (
	"container/heap"
	"math"

	"github.com/kolkstreams/kolk/internal/engine/order"
)

// byHead is a heap of the tasks that may have a record, by running.place. No task has a record
// before that place, unless it is ready.
type byHead []*running

// notInHeap is the running.index of a task that has left the heap.
const notInHeap = -1

// reset puts all tasks into the heap.
func (h *byHead) reset(tasks []*running) {
	*h = (*h)[:0]
	for _, t := range tasks {
		t.place = order.Place{Time: math.MinInt64}
		h.Push(t)
	}
}

// note tells the heap that a task has a record at a place.
func (h *byHead) note(t *running, place order.Place) {
	if t.index == notInHeap {
		t.place = place
		heap.Push(h, t)
	} else if place.Compare(&t.place) < 0 {
		t.place = place
		heap.Fix(h, t.index)
	}
}

// visitUpTo visits the tasks at or below an index of the heap whose places are at most last.
func (h byHead) visitUpTo(i int, last *order.Place, visit func(*running)) {
	if i >= len(h) || h[i].place.Compare(last) > 0 {
		return
	}
	visit(h[i])
	h.visitUpTo(2*i+1, last, visit)
	h.visitUpTo(2*i+2, last, visit)
}

func (h byHead) Len() int           { return len(h) }
func (h byHead) Less(i, j int) bool { return h[i].place.Compare(&h[j].place) < 0 }

func (h byHead) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}

func (h *byHead) Push(x any) {
	t := x.(*running)
	t.index = len(*h)
	*h = append(*h, t)
}

func (h *byHead) Pop() any {
	t := (*h)[len(*h)-1]
	t.index = notInHeap
	*h = (*h)[:len(*h)-1]
	return t
}
