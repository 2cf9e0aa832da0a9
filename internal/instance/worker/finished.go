package worker

import (
	"math"
	"slices"
	"sync/atomic"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// finishLines has engine.Task.Finished, as far as it is committed: without any calls, and up to
// each node that makes calls. Only the worker writes it.
type finishLines []finishLine

type finishLine struct {
	upTo *graph.Node    // nil in the first line
	next []atomic.Int64 // by input
}

func newFinishLines(sub *graph.Sub) finishLines {
	all := finishLines{{next: make([]atomic.Int64, len(sub.Inputs))}}
	for _, n := range sub.Nodes {
		if n.Holds == graph.UntilAnswer {
			all = append(all, finishLine{n, make([]atomic.Int64, len(sub.Inputs))})
		}
	}
	return all
}

// counts reports whether a query waits for the line. See state.Question for otherCalls.
func (l finishLine) counts(otherCalls []string) bool {
	return l.upTo == nil || !slices.Contains(otherCalls, l.upTo.Name)
}

// next returns the offset of an input before which all that a query waits for is committed.
func (all finishLines) next(input int, otherCalls []string) int64 {
	next := int64(math.MaxInt64)
	for _, l := range all {
		if l.counts(otherCalls) {
			next = min(next, l.next[input].Load())
		}
	}
	return next
}

// truncate is called when an input has lost its records from an offset on.
func (all finishLines) truncate(input int, offset int64) {
	for _, l := range all {
		l.next[input].Store(min(l.next[input].Load(), offset))
	}
}
