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
// Entries expire before later records come. But downstream of an operator other than InOrder that
// holds records back, or of a repartition topic with topology.NewUnordered, a record may be far
// ahead of stream time. A join then does not find a row that has expired at the record's own time,
// but a processor still finds the entry. An aggregate would continue where it should restart, so
// Build refuses it there, except with NewUnordered. Put InOrder right before the aggregation.
//
// d is counted in whole milliseconds and is at least one. Build rejects a TTL for global and
// versioned tables, and together with SourceIsChangelog.
//
// Stream time is made of all records of the task, so a table's rows also expire by the times of the
// topics that it is joined with. An entry's last write has the event time of its record, and an
// aggregate's that of its newest record. A read does not renew an entry. One record that is dated
// far ahead expires all older entries of its task, which kolk.Config.MaxAhead prevents. Expired
// rows stay in the store while a record that looks them up waits in an idle partition. That can
// take over an hour, unless you set kolk.Config.CloseIdle.
//
// A deploy can add, change or remove a TTL. Entries that are older than the new TTL are then
// deleted, and each task with the store restores all its stores from their changelogs once. In a
// rolling deploy, the old build keeps all tasks while the new one warms up, and then the
// application switches once.
func TTL(d time.Duration) Bound { return Bound{ttl: d, timed: true} }

// FiniteKeys says that the keys come from a set that does not grow with time. expected is the
// approximate size of the set, at least 1. The store deletes nothing. A store with more than twice
// as many entries gets the notice over-bound. Health compares the entries of each task, and the
// command status the sum of all tasks.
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
