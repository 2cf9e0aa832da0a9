package operator

import (
	"encoding/binary"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
)

// The hash of the left row alone misjudges an answer in three cases. For these, an answer also says
// which foreign key it comes from. The answers from one foreign key arrive in order.
//
// A deploy may change the bytes of left rows without an update, as of a mapped table with a new
// field. No stored subscription would fit again. So answers have foreignHeader.
//
// A row may change faster than its answers come back, so that none ever fits. Answers from its
// present foreign key still give it results: see foreign_repeats.go.
//
// A row of an inner join may leave a foreign key, be deleted, and return. A late answer from its
// first stay then fits, and the new subscription gets none if the right row has gone meanwhile. So
// the end of a subscription is answered too, with endHash. A row that has returned then subscribes
// again, and others ignore it.
//
// A row subscribes again only to learn that it has no partner. Any other answer would repeat a
// result, so these subscriptions have againHeader.

const (
	// foreignHeader has two big-endian numbers: that of headerTag, and the time of the subscription.
	foreignHeader = "kolk.foreign"

	// againHeader marks a Resubscribe, and its answer, since all releases pass headers on. It has the
	// hash of the row, because earlier releases also pass it on to other joins.
	againHeader = "kolk.foreign.again"

	endPrefix = "kolk.end"
	maxEndRow = 4 << 10 // bytes
)

// tag is a short hash of a foreign key, or 0 if there is none.
func (f foreignKey) tag() uint64 {
	if !f.has {
		return 0
	}
	sum := murmur3(f.bytes)
	return binary.BigEndian.Uint64(sum[:])
}

// Tag returns the tag of a row's foreign key. ok is false if the user's code has failed.
func (s *Subscriber[K, V, K2]) Tag(r *engine.Rec, k K, v V) (tag uint64, ok bool) {
	key, ok := s.oldForeignKey(r, k, v)
	return key.tag(), ok
}

// endHash takes the place of the row's hash in the answer to the end of a subscription.
func endHash(tag uint64) (h hash128) {
	binary.BigEndian.PutUint64(h[copy(h[:], endPrefix):], tag)
	return h
}

func isEnd(h hash128) bool { return string(h[:len(endPrefix)]) == endPrefix }

// sendEnd answers the end of a subscription. The right row only keeps earlier releases from
// subscribing again, as after a stale null. So it is left out if the record could fail for it.
func (x *Responder[V]) sendEnd(r *engine.Rec, s Subscription, from origin, v V) {
	var row []byte
	err := recoverIf(true, func() (err error) { row, err = x.Value.Encode(x.row[:0], v); return err })
	if err != nil || len(row) > maxEndRow {
		row = nil
	}
	s.hasHash, s.hash = true, endHash(from.tag)
	x.send(r, s, from, row, r.Time)
}

// headerTag ties a header to its answer, because earlier releases pass headers on to other joins.
func headerTag(tag uint64, row hash128) uint64 { return tag ^ binary.BigEndian.Uint64(row[:]) }

// origin says where an answer comes from.
type origin struct {
	tag          uint64
	subscribedAt int64
}

// originHeaders has the buffers for the headers of answers.
type originHeaders struct {
	value [16]byte
	all   []engine.Header
}

func (b *originHeaders) add(headers []engine.Header, o origin, row hash128) []engine.Header {
	binary.BigEndian.PutUint64(b.value[:], headerTag(o.tag, row))
	binary.BigEndian.PutUint64(b.value[8:], uint64(o.subscribedAt))
	b.all = append(append(b.all[:0], headers...), engine.Header{Key: foreignHeader, Value: b.value[:]})
	return b.all
}

// takeOrigin removes foreignHeader from an answer. ok is false if it has none, or is a replayed
// dead letter, which is out of order. Tracing may have appended other headers.
func takeOrigin(r *engine.Rec, row hash128) (o origin, ok bool) {
	for i, h := range slices.Backward(r.Headers) {
		if h.Key == foreignHeader && len(h.Value) == len(originHeaders{}.value) {
			ok = !slices.ContainsFunc(r.Headers[i:], isReplayHeader)
			r.Headers = append(r.Headers[:i:i], r.Headers[i+1:]...)
			return origin{headerTag(binary.BigEndian.Uint64(h.Value), row), int64(binary.BigEndian.Uint64(h.Value[8:]))}, ok
		}
	}
	return o, false
}

// withAgain returns a copy of headers with againHeader.
func withAgain(headers []engine.Header, row hash128) []engine.Header {
	return append(slices.Clip(headers), engine.Header{Key: againHeader, Value: row[:]})
}

// withoutAgain returns the headers of an update without an againHeader that an earlier release has
// passed on. It would suppress the update's only result.
func withoutAgain(headers []engine.Header) []engine.Header {
	isAgain := func(h engine.Header) bool { return h.Key == againHeader }
	if !slices.ContainsFunc(headers, isAgain) {
		return headers
	}
	return slices.DeleteFunc(slices.Clone(headers), isAgain)
}

// takeAgain removes againHeader from an answer, and reports whether it was meant for this one.
func takeAgain(r *engine.Rec, row hash128) bool {
	i := slices.IndexFunc(r.Headers, func(h engine.Header) bool {
		return h.Key == againHeader && string(h.Value) == string(row[:])
	})
	if i < 0 {
		return false
	}
	r.Headers = append(r.Headers[:i:i], r.Headers[i+1:]...)
	return true
}
