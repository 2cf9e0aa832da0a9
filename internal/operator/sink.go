package operator

import (
	"errors"
	"fmt"
	"runtime/debug"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/serde"
)

// Target describes where and how a sink writes.
type Target[K comparable, V any] struct {
	Topic string // full name; empty if Choose returns the topic
	Key   serde.Serde[K]
	Value serde.Serde[V]
	// RawKey and RawValue report whether the key or value is unchanged since the source, and has
	// the same serde. Then the source's bytes are written.
	RawKey, RawValue bool
	// IsInternal is set for a repartition topic, which older releases read strictly.
	IsInternal bool
	// IsLenient is set if this release reads its values like those of the source.
	IsLenient bool
	// Tail is the number of bytes at the end of an encoded key, its window, that do not affect the
	// partition.
	Tail int
	// Partition returns a partition from 0 to n-1. If it is nil, the key's hash decides.
	Partition func(k K, v V, n int) int
	Hash      engine.KeyHash
	// Place replaces the hash of the written key, unless it is nil.
	Place *Placer[K]
	// Choose returns the topic of a record.
	Choose func(K, V) string
	// Check returns an error if a chosen topic must not be written. It may be nil.
	Check func(topic string) error
}

type sink[K comparable, V any] struct {
	Target[K, V]
	task             *engine.Task
	node             *engine.Node
	partitions       int32
	isNull           func(V) bool
	guarded          bool
	keyBuf, valueBuf []byte
}

func newSink[K comparable, V any](t *engine.Task, n *engine.Node, to Target[K, V]) (*sink[K, V], error) {
	s := &sink[K, V]{
		Target: to, task: t, node: n, isNull: IsNull[V](), guarded: t.ErrorPolicy(n, "produce").Kind != engine.Stop,
	}
	if to.IsInternal && (to.RawKey || to.RawValue) {
		repairsOf(t).WantedIfRefused.Store(true)
		if to.RawValue && !to.IsLenient {
			repairsOf(t).Wanted.Store(true)
		}
	}
	if to.Choose != nil {
		return s, nil
	}
	if s.partitions = t.Env().Partitions(to.Topic); s.partitions <= 0 {
		return nil, fmt.Errorf("sink %q: the number of partitions of topic %q is not known", n.Name, to.Topic)
	}
	return s, nil
}

// Sink returns the function that writes a stream.
func Sink[K comparable, V any](t *engine.Task, n *engine.Node, to Target[K, V]) (engine.Receive[K, V], error) {
	s, err := newSink(t, n, to)
	if err != nil {
		return nil, err
	}
	recordsIn := t.OwnRecordsIn(n)
	return func(r *engine.Rec, k K, v V) {
		*recordsIn++
		s.send(r, k, v, s.isNull != nil && s.isNull(v))
	}, nil
}

// TableSink returns the function that writes the updates of a table. A delete is written as a null.
func TableSink[K comparable, V any](
	t *engine.Task, n *engine.Node, to Target[K, V],
) (engine.Receive[K, Change[V]], error) {
	s, err := newSink(t, n, to)
	if err != nil {
		return nil, err
	}
	recordsIn := t.OwnRecordsIn(n)
	return func(r *engine.Rec, k K, c Change[V]) {
		*recordsIn++
		s.send(r, k, c.New, !c.HasNew)
	}, nil
}

func (s *sink[K, V]) send(r *engine.Rec, k K, v V, null bool) {
	s.task.SetNode(s.node)
	if err := s.write(r, k, v, null); err != nil {
		s.task.Fail("produce", s.node, r, err)
	}
}

func (s *sink[K, V]) write(r *engine.Rec, k K, v V, null bool) error {
	topic, count := s.Topic, s.partitions
	key, value, partition, err := s.encode(r, k, v, null, &topic, &count)
	if err != nil {
		return err
	}
	s.task.Emit(topic, partition, key, value, r.Time,
		headersFor(r.Headers, !s.isRaw(r, s.RawKey), !s.isRaw(r, s.RawValue)))
	return nil
}

// isRaw reports whether the sink writes the bytes of the source. unchanged is RawKey or RawValue.
func (s *sink[K, V]) isRaw(r *engine.Rec, unchanged bool) bool {
	return unchanged && r.Input >= 0 && !r.Kept
}

// headersFor returns the headers of a record for its way to another topic. Some serializers name
// the schema of the key or the value in a header. A key or value that was encoded anew has the
// schema in its first bytes, so the header must not go with it.
func headersFor(headers []engine.Header, newKey, newValue bool) []engine.Header {
	isOld := func(h engine.Header) bool {
		return newKey && h.Key == serde.KeySchemaHeader || newValue && h.Key == serde.ValueSchemaHeader
	}
	if !slices.ContainsFunc(headers, isOld) {
		return headers
	}
	return slices.DeleteFunc(slices.Clone(headers), isOld)
}

// encode calls all user code of the sink: the choice of topic and partition, and the serdes. No
// other operator runs inside encode, so a panic comes from that code.
func (s *sink[K, V]) encode(
	r *engine.Rec, k K, v V, null bool, topic *string, count *int32,
) (key, value []byte, partition int32, err error) {
	if s.guarded {
		defer func() {
			if p := recover(); p != nil {
				err = &engine.PanicError{Value: p, Stack: debug.Stack()}
			}
		}()
	}
	if s.Choose != nil {
		if *topic = s.Choose(k, v); *topic == "" {
			return nil, nil, 0, errors.New("the function that chooses the topic returned an empty name")
		}
		if s.Check != nil {
			if err := s.Check(*topic); err != nil {
				return nil, nil, 0, err
			}
		}
		switch *count = s.task.Env().Partitions(*topic); {
		case *count < 0:
			return nil, nil, 0, &serde.Outage{Err: fmt.Errorf("no broker says how many partitions topic %q has", *topic)}
		case *count == 0:
			return nil, nil, 0, fmt.Errorf("the function chose topic %q, which does not exist or may not be used; "+
				"create it first, or grant WRITE on it", *topic)
		}
	}
	rawKey, rawValue, hasKey, hasValue := r.RawKey, r.RawValue, true, true
	if s.IsInternal {
		rawKey, rawValue, hasKey, hasValue = r.Strict()
		if r.Repaired != nil && s.IsLenient && s.isRaw(r, s.RawValue) && !null {
			if _, err := s.Value.Decode(r.RawValue); err == nil { // a later sink may pass these bytes on
				rawValue, hasValue = r.RawValue, true
			}
		}
	}
	switch {
	case s.isRaw(r, s.RawKey) && hasKey:
		key = rawKey
	case !r.NullKey:
		if key, err = s.Key.Encode(s.keyBuf[:0], k); err != nil {
			return nil, nil, 0, fmt.Errorf("encode key for topic %q: %w", *topic, err)
		}
		if key != nil {
			s.keyBuf = key
		}
	}
	switch {
	case null:
	case s.isRaw(r, s.RawValue) && hasValue:
		value = rawValue
	default:
		if value, err = s.Value.Encode(s.valueBuf[:0], v); err != nil {
			return nil, nil, 0, fmt.Errorf("encode value for topic %q: %w", *topic, err)
		}
		if value != nil {
			s.valueBuf = value
		}
	}
	switch {
	case s.Partition != nil:
		p := s.Partition(k, v, int(*count))
		if p < 0 || p >= int(*count) {
			return nil, nil, 0, fmt.Errorf("the partitioner chose partition %d of topic %q; it has partitions 0 to %d",
				p, *topic, *count-1)
		}
		partition = int32(p)
	case key == nil:
		partition = -1
	case s.Place != nil:
		partition, err = s.Place.Partition(k, *count)
	default:
		partition = s.Hash.Partition(key[:max(0, len(key)-s.Tail)], *count)
	}
	return key, value, partition, err
}
