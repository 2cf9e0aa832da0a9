package store

import (
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/internal/state"
)

// Bound says why a store does not grow for ever. Build rejects the zero Bound.
type Bound struct {
	ttl    time.Duration
	keys   int64
	timed  bool // made by TTL
	finite bool // made by FiniteKeys
	expect bool // Expect was called
}

// TTL makes an entry expire when stream time is d past the entry's last write. From exactly that
// time on, reads do not return the entry. The delete follows within about d/8 of stream time, also
// for an entry that is already older than d when it is written. It reaches the changelog, and the
// operators that follow a table.
//
// Downstream of a repartition topic, use topology.Builder.Ordered, so that entries expire before
// later records come. Without it, or downstream of an operator other than InOrder that holds
// records back, a record may be far ahead of stream time. A join then does not find a row that has
// expired at the record's own time, but aggregates and processors still find the entry.
//
// d is counted in whole milliseconds and is at least one. Build rejects a TTL for global tables and
// together with SourceIsChangelog.
func TTL(d time.Duration) Bound { return Bound{ttl: d, timed: true} }

// FiniteKeys says that the keys come from a set that does not grow with time. expected is the
// approximate size of the set, at least 1. The store deletes nothing. Health reports a store that
// has more than twice as many entries.
func FiniteKeys(expected int64) Bound { return Bound{keys: expected, finite: true} }

// Expect adds the expected number of entries, at least 1, to a TTL, so that health can check the
// number.
func (b Bound) Expect(entries int64) Bound {
	b.keys, b.expect = entries, true
	return b
}

func (b Bound) declare(d *state.Decl) {
	switch {
	case b.timed && b.ttl < time.Millisecond:
		addFault(d, fmt.Sprintf("a TTL of %v deletes every entry at once", b.ttl), "give a time of at least one millisecond")
	case b.timed:
		d.TTL = b.ttl.Milliseconds()
	case !b.finite:
		addFault(d, "the store has no bound",
			"say why it does not grow for ever: store.TTL(d), or store.FiniteKeys(n) if its keys are a finite set")
	}
	if !b.finite && !b.expect {
		return
	}
	if b.keys <= 0 {
		addFault(d, fmt.Sprintf("%d expected entries", b.keys), "give the number of entries you expect, at least 1")
		return
	}
	d.Expected = b.keys
}
