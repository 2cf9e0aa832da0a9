package inflight

import (
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// StaleAnswers has the keys for which a foreign-key join owes a result. It dropped their answers as
// stale, and those to their newer subscriptions are still to come. A read with a token waits for
// these too.
//
// Nothing is stored, and nothing is noted before the first such read. Each key that is owed has a
// subscription in flight, so one round trip finds them all.
type StaleAnswers struct {
	pending  map[[16]byte]offsets // by hash of the key; nil while nothing is noted
	answered []offsets            // last is the offset of the answer, which may not be committed
	from     int64                // the first offset that was noted
	isWhole  bool                 // a round trip has begun after from, and has ended
}

// offsets has those of a key's first and last stale answer in a row.
type offsets struct{ first, last int64 }

const (
	mostPending  = 8192 // beyond that all are forgotten, and the next read begins again
	mostAnswered = 1024 // beyond that they become one
)

// StaleAnswers returns a new list for the source of a join's answers.
func (s *Calls) StaleAnswers(source *graph.Node) *StaleAnswers {
	s.stale[source] = new(StaleAnswers)
	return s.stale[source]
}

// Wants reports whether Note has a use for an answer.
func (a *StaleAnswers) Wants(isStale bool) bool {
	isNoting := a.pending != nil
	return len(a.pending) > 0 || isStale && isNoting
}

// Note takes an answer that the list Wants.
func (a *StaleAnswers) Note(key [16]byte, offset int64, isStale bool) {
	o, isPending := a.pending[key]
	o.last = offset
	// Until the list is whole, the key may have been pending for long, so first stays 0.
	if !isPending && a.isWhole {
		o.first = offset
	}
	if isStale {
		a.pending[key] = o
	} else if isPending {
		a.addAnswered(o)
		delete(a.pending, key)
	}
	if len(a.pending) > mostPending {
		*a = StaleAnswers{}
	}
}

func (a *StaleAnswers) addAnswered(o offsets) {
	if len(a.answered) == mostAnswered {
		for _, earlier := range a.answered {
			o.first = min(o.first, earlier.first)
		}
		a.answered = a.answered[:0]
	}
	a.answered = append(a.answered, o)
}

// Settled returns an offset before which no record of an input is owed a result, if those before
// finished are committed. The subscriptions that the task had sent at the offset since have all
// their answers before finished. since is -1 if no such offset is known.
func (s *Calls) Settled(input int, finished, since int64) int64 {
	a := s.stale[s.config.Sub.Inputs[input].Node]
	if a == nil {
		return finished
	}
	return a.settled(s.config.Queues.Next(input), finished, since)
}

func (a *StaleAnswers) settled(next, finished, since int64) int64 {
	if a.pending == nil {
		a.pending, a.from = make(map[[16]byte]offsets), next
	}
	a.isWhole = a.isWhole || since >= a.from
	if !a.isWhole {
		return 0
	}
	maps.DeleteFunc(a.pending, func(_ [16]byte, o offsets) bool { return o.last < since }) // no answer comes
	a.answered = slices.DeleteFunc(a.answered, func(o offsets) bool { return o.last < finished })
	for _, o := range a.pending {
		finished = min(finished, o.first)
	}
	for _, o := range a.answered {
		finished = min(finished, o.first)
	}
	return finished
}
