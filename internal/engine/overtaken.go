package engine

import (
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// Overtaken has the keys for which a foreign-key join owes a result. It dropped their answers as
// stale, and those to their newer subscriptions are still to come. A read with a token waits for
// these too.
//
// Nothing is stored, and nothing is noted before the first such read. Each key that is owed has a
// subscription under way, so one round trip finds them all.
type Overtaken struct {
	owed     map[[16]byte]debt // by hash of the key; nil while nothing is noted
	answered []debt            // last is the offset of the answer, which may not be committed
	from     int64             // the first offset that was noted
	isWhole  bool              // a round trip has begun after from, and has ended
}

// debt has the offsets of a key's first and last stale answer in a row.
type debt struct{ first, last int64 }

const (
	mostDebts    = 8192 // beyond that all are forgotten, and the next read begins again
	mostAnswered = 1024 // beyond that they become one
)

// Overtaken returns a new list for the source of a join's answers.
func (t *Context) Overtaken(source *graph.Node) *Overtaken {
	o := t.Lasting(source, func() any { return new(Overtaken) }).(*Overtaken)
	*o = Overtaken{}
	return o
}

// Wants reports whether Note has a use for an answer.
func (o *Overtaken) Wants(isStale bool) bool { return len(o.owed) > 0 || isStale && o.owed != nil }

// Note takes an answer that the list Wants.
func (o *Overtaken) Note(key [16]byte, offset int64, isStale bool) {
	d, isOwed := o.owed[key]
	if d.last = offset; !isOwed && o.isWhole {
		d.first = offset
	}
	if isStale {
		o.owed[key] = d
	} else if isOwed {
		if len(o.answered) == mostAnswered {
			for _, earlier := range o.answered {
				d.first = min(d.first, earlier.first)
			}
			o.answered = o.answered[:0]
		}
		o.answered = append(o.answered, d)
		delete(o.owed, key)
	}
	if len(o.owed) > mostDebts {
		*o = Overtaken{}
	}
}

// Settled returns an offset before which no record of an input is owed a result, if those before
// finished are committed. The subscriptions that the task had sent at the offset since have all
// their answers before finished. since is -1 if no such offset is known.
func (t *Task) Settled(input int, finished, since int64) int64 {
	o, ok := t.lasting[t.Sub.Inputs[input].Node].(*Overtaken)
	if !ok {
		return finished
	}
	if o.owed == nil {
		o.owed, o.from = make(map[[16]byte]debt), t.queues.Next(input)
	}
	if o.isWhole = o.isWhole || since >= o.from; !o.isWhole {
		return 0
	}
	maps.DeleteFunc(o.owed, func(_ [16]byte, d debt) bool { return d.last < since }) // no answer comes
	o.answered = slices.DeleteFunc(o.answered, func(d debt) bool { return d.last < finished })
	for _, d := range o.owed {
		finished = min(finished, d.first)
	}
	for _, d := range o.answered {
		finished = min(finished, d.first)
	}
	return finished
}
