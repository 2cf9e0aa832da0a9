package rank

import (
	"encoding/binary"
	"math"

	"github.com/kolkstreams/kolk/internal/state/span"
)

// With a TTL, a slot may have a value that has expired and is not deleted yet. And behind a
// watermark, the values of a key may be further apart than the TTL. The orders in the index end
// with their event times, so a Top finds such values there.

// ages has the event times of the values below a node.
type ages struct {
	oldest, newest int64
	slot           int // of the oldest
}

// mostAges is how many bytes of ages a Top remembers before it forgets them all.
const mostAges = 4 << 20

// ExpireAfter gives the values a TTL in ms. Their orders must end with Earliest.
func (t *Top) ExpireAfter(ttl int64) { t.ttl, t.known = ttl, make(map[string]ages) }

// Forget is called when something else has changed the index.
func (t *Top) Forget() {
	clear(t.known)
	t.knownBytes = 0
}

func timeOf(order []byte) int64 { return int64(binary.BigEndian.Uint64(order[len(order)-8:]) ^ sign) }

// challengeByAge is Challenge for a key without a free slot, if times decide and not scores. last
// is the order of the last place.
//
// A value gives way to a record for which it has expired. One that has expired at the key's latest
// time also gives way to one that has not. It cannot push such a value out either: it would soon
// leave, and the other one would not come back.
func (t *Top) challengeByAge(last []byte, at int64) (slot, place int, isDecided bool) {
	lastAt, a := timeOf(last), t.agesOf(t.root, 0)
	isOver := func(x int64) bool { return span.Add(x, t.ttl) <= max(at, a.newest) }
	if t.Slots.Gone(a.oldest) || span.Add(a.oldest, t.ttl) <= at || isOver(a.oldest) && !isOver(at) {
		return a.slot, -1, true
	}
	return 0, 1, isOver(at) && !isOver(lastAt)
}

// agesOf returns the ages of a node. It remembers those above level 0, until a slot below changes.
func (t *Top) agesOf(level, node int) ages {
	a := ages{oldest: math.MaxInt64, newest: math.MinInt64}
	add := func(x ages) {
		if a.newest = max(a.newest, x.newest); x.oldest < a.oldest {
			a.oldest, a.slot = x.oldest, x.slot
		}
	}
	if level == 0 {
		row := t.read(0, node)
		for slot, rest := node*fanOut, row[min(1, len(row)):]; len(rest) > 0; slot++ {
			var entry []byte
			if entry, rest = t.cutEntry(rest); isFull(entry) {
				add(ages{timeOf(entry), timeOf(entry), slot})
			}
		}
		return a
	}
	if known, ok := t.known[string(t.nodeName(level, node))]; ok {
		return known
	}
	for child := node * fanOut; child < (node+1)*fanOut && child<<(fanBits*level) < t.n; child++ {
		add(t.agesOf(level-1, child))
	}
	if t.knownBytes += len(t.key) + 96; t.knownBytes > mostAges {
		t.Forget()
	}
	t.known[string(t.nodeName(level, node))] = a
	return a
}

// forgetAges is called when a slot changes.
func (t *Top) forgetAges(slot int) {
	for level := 1; level <= t.root && len(t.known) > 0; level++ {
		before := len(t.known)
		delete(t.known, string(t.nodeName(level, slot>>(fanBits*(level+1)))))
		t.knownBytes -= (before - len(t.known)) * (len(t.key) + 96)
	}
}
