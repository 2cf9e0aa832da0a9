package operator

import (
	"fmt"
	"reflect"

	"github.com/kolkstreams/kolk/internal/codec/deep"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator/buffer"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/serde"
)

// StreamJoin is the join of two streams in one task. It holds the state that both sides share.
type StreamJoin[K comparable, R any] struct {
	// Store is the name of the left side's store. The join's stream time is committed under this
	// name.
	Store string
	Spec  span.Join
	Key   serde.Serde[K]
	// Unmatched is the store of unmatched records. It is nil for an inner join.
	Unmatched *buffer.Unmatched
	// UnmatchedLate delays unmatched records as long as Kafka Streams does.
	UnmatchedLate bool
	// Next receives the results.
	Next engine.Receive[K, R]

	waits *joinWaits
}

// NewStreamJoin completes j for a task. n is the node that sends the results.
func NewStreamJoin[K comparable, R any](t *engine.Context, n *graph.Node, j StreamJoin[K, R]) *StreamJoin[K, R] {
	j.waits = newJoinWaits(t, n, j.Store, j.Spec, j.Unmatched, j.UnmatchedLate)
	return &j
}

// JoinSide describes one side of a join of two streams.
type JoinSide[V any] struct {
	Side    buffer.Side
	Records *buffer.Join
	Value   serde.Serde[V]
	// RawKey and RawValue report whether the source's bytes of the key or value can be stored as
	// they are, without encoding them again.
	RawKey, RawValue bool
	// SendsUnmatched reports whether unmatched records of this side are sent.
	SendsUnmatched bool
	// IsSelfJoin reports whether both sides are the same stream.
	IsSelfJoin bool
}

// sideJoin joins the records of one side with those of the other.
type sideJoin[K comparable, V, V2, R any] struct {
	*StreamJoin[K, R]
	half             *joinHalf
	own              JoinSide[V]
	other            partnerValues[V2]
	isNull           func(V) bool
	copier           recordCopier[V]
	watch            *ValueWatch // for the parts that copies share; may be nil
	join             func(*engine.Rec, V, V2) (R, bool)
	unmatched        func(*engine.Rec, V) (R, bool) // nil if unmatched records are not sent
	results          []joinResult[R]
	successes        *int64 // see drops.Node.Successes
	keyBuf, valueBuf []byte
}

type joinResult[R any] struct {
	partnerTime int64
	value       R
}

// JoinStreams returns the function that joins the records of one side with those of the other. join
// makes the result of two partners, unmatched that of an unmatched record.
func JoinStreams[K comparable, V, V2, R any](
	j *StreamJoin[K, R], n *graph.Node, own JoinSide[V], other JoinSide[V2], join func(V, V2) R, unmatched func(V) R,
) engine.Receive[K, V] {
	t, h := j.waits.task, j.waits.open(own.Side, n, own.Records, other.Records, own.SendsUnmatched)
	s := &sideJoin[K, V, V2, R]{
		StreamJoin: j, half: h, own: own, other: newPartnerValues(other.Value), isNull: IsNull[V](), join: call2(t, n, join),
		copier: recordCopier[V]{walker: deep.NewWalker(reflect.TypeFor[V]()), serde: own.Value},
		watch:  newReuseWatch[V](t, n), successes: t.Drops().Node(n).Successes(),
	}
	if own.RawKey || own.RawValue {
		repairsOf(t).Wanted.Store(true)
	}
	if !own.SendsUnmatched {
		return s.receive
	}
	s.unmatched = call1(t, n, unmatched)
	send := Sending(t, n, FormatOf(j.Key), FormatOf(own.Value), func(r *engine.Rec, k K, v V) {
		h.closed.Miss(r)
		s.sendUnmatched(r, k, v)
	})
	h.send = func(r *engine.Rec, key, value []byte) {
		k, err := j.Key.Decode(key)
		if err != nil {
			h.failDecoding(j.Unmatched.Name(), key, "key", err)
		}
		v, err := own.Value.Decode(value)
		if err != nil {
			h.failDecoding(j.Unmatched.Name(), fmt.Append(nil, k), "value", err)
		}
		send(r, k, v)
	}
	return s.receive
}

func (s *sideJoin[K, V, V2, R]) receive(r *engine.Rec, k K, v V) {
	h := s.half
	h.observe(r)
	isNull := s.isNull != nil && s.isNull(v)
	switch {
	case r.NullKey && isNull:
		h.nullValues.Drop(r)
		return
	case r.NullKey:
		if h.nullKeys.Miss(r); s.own.SendsUnmatched {
			s.waits.work.Finish()
			s.sendUnmatched(r, k, v)
		}
		return
	}
	key, value, hasKey, hasValue := r.Strict()
	var err error
	if !s.own.RawKey || !hasKey {
		if s.keyBuf, err = s.Key.Encode(s.keyBuf[:0], k); err != nil {
			h.failEncoding(r, "key", err)
			return
		}
		key = s.keyBuf
	}
	if !isNull && (!s.own.RawValue || !hasValue) {
		if s.valueBuf, err = s.own.Value.Encode(s.valueBuf[:0], v); err != nil {
			h.failEncoding(r, "value", err)
			return
		}
		value = s.valueBuf
	}
	s.copier.begin(value)
	if !h.admit(r, key, value, isNull) || !s.sendPairs(r, k, v, key) {
		return
	}
	// A record without a partner waits for one, or is sent because its waiting time is over.
	at, isAlone, isClosed := r.Time, len(s.results) == 0, h.isClosed(r.Time)
	switch {
	case !isAlone || !s.own.SendsUnmatched:
	case isClosed:
		if s.own.IsSelfJoin {
			v = s.copier.copyOf(v)
		}
		s.waits.work.Finish()
		if h.closed.Miss(r); !s.sendUnmatched(r, k, v) {
			return
		}
	default:
		h.wait(at, key, value)
	}
	h.keep(r, key, value, at, isClosed && isAlone && !s.own.SendsUnmatched)
}

// sendPairs sends a result for each partner of the record. It returns false if the record has
// failed.
func (s *sideJoin[K, V, V2, R]) sendPairs(r *engine.Rec, k K, v V, key []byte) bool {
	// All results are computed before the first is sent. If the user's function fails for one of
	// them, no partner has been deleted from the unmatched records yet.
	h, at := s.half, r.Time
	clear(s.results)
	s.results = s.results[:0]
	partners, fingerprint := h.partnersOfNew(key, at), uint64(0)
	for i, p := range partners {
		partner, err := s.other.decode(p.Number, p.Value)
		if err != nil {
			h.failDecoding(h.other.Name(), key, "value", err)
		}
		checkReuse(s.watch, &fingerprint, v)
		own, isUsedAgain := v, i < len(partners)-1 || s.own.IsSelfJoin
		if s.copier.walker != nil && isUsedAgain {
			own = s.copier.copyOf(v)
		}
		result, done := s.join(r, own, partner)
		if !done {
			return false
		}
		s.results = append(s.results, joinResult[R]{p.Time, result})
	}
	*s.successes += int64(len(s.results))
	for i := range s.results {
		s.waits.work.Finish()
		x := &s.results[i]
		if s.Unmatched != nil {
			s.Unmatched.Remove(x.partnerTime, buffer.Left-h.side, key, at)
		}
		r.Time = max(at, x.partnerTime)
		s.Next(r, k, x.value)
		r.Time = at
		s.waits.task.Current().SetNode(h.node)
	}
	return true
}

// sendUnmatched sends a record without a partner. It returns false if the record has failed.
func (s *sideJoin[K, V, V2, R]) sendUnmatched(r *engine.Rec, k K, v V) bool {
	result, done := s.unmatched(r, v)
	if done {
		*s.successes++
		s.Next(r, k, result)
		s.waits.task.Current().SetNode(s.half.node)
	}
	return done
}
