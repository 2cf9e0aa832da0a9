package operator

import (
	"encoding/binary"
	"math"

	"github.com/kolkstreams/kolk/internal/codec/deep"
	"github.com/kolkstreams/kolk/internal/engine"
)

// A left row that changes several times within one round trip gets an answer for each change, and
// all of them find its last value. Joining each would send that result several times, and a user
// who takes results for events would act several times. So an answer to an older value is handled
// in one of two ways.
//
// Usually the row's time shows that it has subscribed again. Then the answer sends nothing, and
// the result comes with the last answer. That needs no memory, so it holds across restarts.
// busyRows only adds results for a row whose last answer never comes, because it keeps changing.
//
// Otherwise, as after updates with equal times, the answer may be the only one. It is joined with
// the present row, and earlyResults keeps later answers from repeating that result.
//
// Neither is stored: a store would need a changelog topic, which released programs do not have.

// busyRows has a copy of each left row whose answers are superseded. Once the row has changed
// again, no answer fits the copy, so the copy can have a result that none will repeat. Losing a
// copy only loses such an intermediate result.
type busyRows[V any] struct {
	copyOf func(V) V
	rows   map[hash128]busyRow[V] // by the hash of the key
	bytes  int64                  // the sum of their sizes
	wanted int                    // places that rows have asked for in vain
}

type busyRow[V any] struct {
	value    V
	hash     hash128 // of value
	tag      uint64  // of its foreign key
	time     int64   // of value
	sentTime int64   // of the last value that turnOver has returned
	size     int64
}

const (
	mostBusyBytes = 1 << 20 // of one join in one task; one row may exceed it
	busyOverhead  = 96      // bytes of an entry, without its value
)

// turnOver takes the present value of a row after a superseded answer. If it has a copy of an
// earlier value, it returns that with its time, and the caller must send its result.
func (b *busyRows[V]) turnOver(key []byte, present V, a *answer) (earlier V, at int64, isDue bool) {
	id := murmur3(key)
	old, isKept := b.rows[id]
	if isKept && old.hash == a.rowHash {
		return earlier, 0, false
	}
	b.remove(id)
	isDue = isKept && old.tag == a.tag
	switch {
	case isDue && b.wanted > 0:
		// The row gives up its place, or the first busy rows would be the only ones with results.
		b.wanted--
		return old.value, old.time, true
	case b.bytes >= mostBusyBytes:
		// There is no room for a copy. The next row that gets a result gives up its place.
		b.wanted = min(b.wanted+1, len(b.rows))
		return old.value, old.time, isDue
	}
	row := busyRow[V]{value: b.copyOf(present), hash: a.rowHash, tag: a.tag, time: a.rowTime, sentTime: math.MinInt64}
	row.size = busyOverhead + deep.Size(row.value)
	if isDue {
		row.sentTime = old.time
	}
	if b.rows == nil {
		b.rows = make(map[hash128]busyRow[V])
	}
	b.rows[id] = row
	b.bytes += row.size
	return old.value, old.time, isDue
}

// hasSent reports whether the row has had the result of a value that is as new as a subscription.
func (b *busyRows[V]) hasSent(key []byte, subscribedAt int64) bool {
	if len(b.rows) == 0 {
		return false
	}
	row, isKept := b.rows[murmur3(key)]
	return isKept && subscribedAt <= row.sentTime
}

// forget drops the copy of a row, which must not be sent after a newer result.
func (b *busyRows[V]) forget(key []byte) {
	if len(b.rows) > 0 {
		b.remove(murmur3(key))
	}
}

func (b *busyRows[V]) remove(id hash128) {
	b.bytes -= b.rows[id].size
	delete(b.rows, id)
}

// earlyResults has the keys whose last result was sent for an answer to another value. The answer
// to the present value ends an entry. After a deploy that has changed the bytes of rows, no such
// answer comes. So entries also age: when recent is full, it replaces older.
type earlyResults struct {
	recent, older map[uint64]earlyResult // by the hash of the key
}

type earlyResult struct {
	rows         uint64 // a hash of the left value with its time, and of the right value
	subscription uint64 // a hash of the subscription whose answer came last
	time         int64  // of the result, but no less than that of the left value
}

// mostEarlyResults is the size of each of the two maps, which then takes about 4 MB.
const mostEarlyResults = 100_000

// note takes an answer that is to be joined with the present row. It reports whether that result
// has been sent already.
func (e *earlyResults) note(r *engine.Rec, a *answer) (isRepeat bool) {
	last, isKnown := e.remove(r.RawKey)
	if !isKnown && a.fit == fitsRow {
		return false
	}
	now := earlyResult{rows: shortHash(a.rowHash, a.rowTime) + 31*hashOfRight(r.RawValue),
		subscription: shortHash(a.hash, a.subscribedAt), time: max(r.Time, a.rowTime)}
	// The row's own answer has the final time of the result, and a subscription is answered twice
	// only for an update of the right row. The time of any other answer is that of an earlier value.
	timeMatters := a.fit == fitsRow || now.subscription == last.subscription
	hasNewTime := timeMatters && now.time != last.time
	isRepeat = isKnown && now.rows == last.rows && !hasNewTime
	if isRepeat {
		now.time = last.time // later answers must be compared with the result that was sent
	}
	if a.fit == fitsForeignKey {
		e.put(r.RawKey, now)
	}
	return isRepeat
}

func (e *earlyResults) put(key []byte, result earlyResult) {
	if len(e.recent) == mostEarlyResults {
		e.older, e.recent = e.recent, nil
	}
	if e.recent == nil {
		e.recent = make(map[uint64]earlyResult)
	}
	e.recent[shortHash(murmur3(key), 0)] = result
}

// remove ends the entry of a key, and returns it.
func (e *earlyResults) remove(key []byte) (result earlyResult, isKnown bool) {
	if len(e.recent) == 0 && len(e.older) == 0 {
		return result, false
	}
	id := shortHash(murmur3(key), 0)
	result, isKnown = e.recent[id]
	if !isKnown {
		result, isKnown = e.older[id]
	}
	delete(e.recent, id)
	delete(e.older, id)
	return result, isKnown
}

func shortHash(h hash128, at int64) uint64 { return binary.BigEndian.Uint64(h[:]) + uint64(at) }
