package operator

import (
	"errors"
	"fmt"
	"reflect"
	"runtime/debug"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/serde"
)

// Target describes where and how a sink writes.
type Target struct {
	Topic      string // full name; empty if Choose returns the topic
	Key, Value Codec
	// RawKey and RawValue report whether the key or value is unchanged since the source, and has
	// the same serde. Then the source's bytes are written.
	RawKey, RawValue bool
	// Same is by input. The first element holds for all inputs, and is for timers and kept records.
	Same []Same
	// IsInternal is set for a repartition topic, which older releases read strictly.
	IsInternal bool
	// IsLenient is set if this release reads its values like those of the source.
	IsLenient bool
	// Tail is the number of bytes at the end of an encoded key, its window, that do not affect the
	// partition.
	Tail int
	// Partition returns a partition from 0 to n-1. If it is nil, the key's hash decides.
	Partition func(k, v any, n int) int
	Hash      graph.KeyHash
	// Place replaces the hash of the written key, unless it is nil.
	Place *Placer
	// Choose returns the topic of a record.
	Choose func(k, v any) string
	// Check returns an error if a chosen topic must not be written. It may be nil.
	Check func(topic string) error
}

// Same reports whether the source of a record has keys or values of the sink's type and format.
type Same struct{ Key, Value bool }

type sink struct {
	Target
	k, v             any // pointers to the present key and value
	decoded          any // a second variable for values
	task             *engine.Context
	node             *graph.Node
	partitions       int32
	guarded          bool
	keyBuf, valueBuf []byte
}

func newSink(t *engine.Context, n *graph.Node, to Target, k, v any) (*sink, error) {
	s := &sink{Target: to, k: k, v: v, decoded: reflect.New(pointee(v).Type()).Interface(), task: t, node: n,
		guarded: t.Drops().Policy(n, "produce").Kind != graph.Stop}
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
		return nil, fmt.Errorf("sink %q: the number of partitions of topic %q is not known", n.Label(), to.Topic)
	}
	return s, nil
}

// Sink returns the function that writes the present record of p.
func Sink(t *engine.Context, n *graph.Node, to Target, p *Port) (func(*engine.Rec), error) {
	s, err := newSink(t, n, to, p.Key, p.Value)
	if err != nil {
		return nil, err
	}
	recordsIn, isNull := t.Drops().Node(n).OwnRecordsIn(), isNil(p.Value)
	return func(r *engine.Rec) {
		*recordsIn++
		s.send(r, isNull != nil && isNull())
	}, nil
}

// TombstoneSink is Sink for the keys of p, each with a null value.
func TombstoneSink(t *engine.Context, n *graph.Node, to Target, p *Port) (func(*engine.Rec), error) {
	s, err := newSink(t, n, to, p.Key, p.Value)
	if err != nil {
		return nil, err
	}
	recordsIn := t.Drops().Node(n).OwnRecordsIn()
	return func(r *engine.Rec) {
		*recordsIn++
		s.send(r, true)
	}, nil
}

// TableSink is Sink for a Port whose values are Changes. A delete is written as a null.
func TableSink(t *engine.Context, n *graph.Node, to Target, p *Port) (func(*engine.Rec), error) {
	field := func(name string) any { return pointee(p.Value).FieldByName(name).Addr().Interface() }
	s, err := newSink(t, n, to, p.Key, field("New"))
	if err != nil {
		return nil, err
	}
	recordsIn, hasNew := t.Drops().Node(n).OwnRecordsIn(), field("HasNew").(*bool)
	return func(r *engine.Rec) {
		*recordsIn++
		s.send(r, !*hasNew)
	}, nil
}

func (s *sink) send(r *engine.Rec, null bool) {
	s.task.Current().SetNode(s.node)
	topic, count := s.Topic, s.partitions
	key, value, partition, err := s.encode(r, null, &topic, &count)
	if err != nil {
		s.task.Drops().Fail("produce", s.node, r, err)
		return
	}
	if s.Choose != nil {
		s.task.Drops().NoteChosen(topic)
	}
	s.task.Emit(topic, partition, key, value, r.Time,
		headersFor(r.Headers, !s.isRaw(r, s.RawKey), !s.isRaw(r, s.RawValue), s.sameAs(r)))
}

func (s *sink) sameAs(r *engine.Rec) Same {
	switch {
	case s.Same == nil:
		return Same{}
	case r.Kept:
		return s.Same[0]
	}
	return s.Same[1+r.Input]
}

// isRaw reports whether the sink writes the bytes of the source. unchanged is RawKey or RawValue.
func (s *sink) isRaw(r *engine.Rec, unchanged bool) bool {
	return unchanged && r.Input >= 0 && !r.Kept
}

// headersFor returns the headers of a record for its way to another topic. Some serializers name
// the schema of the key or the value in a header. A key or value that was encoded anew has the
// schema in its first bytes, so Confluent's header must not go with it. Nothing replaces those of
// Apicurio, so they stay where they may still hold.
//
// Two Go types count as the same if their JSON has the same members with the same types.
func headersFor(headers []engine.Header, newKey, newValue bool, same Same) []engine.Header {
	isOld := func(h engine.Header) bool {
		ofKey, ofValue := current.SchemaOf(h)
		if h.Key != serde.KeySchemaHeader && h.Key != serde.ValueSchemaHeader {
			ofKey, ofValue = ofKey && !same.Key, ofValue && !same.Value
		}
		return newKey && ofKey || newValue && ofValue
	}
	if !slices.ContainsFunc(headers, isOld) {
		return headers
	}
	return slices.DeleteFunc(slices.Clone(headers), isOld)
}

// encode calls all user code of the sink: the choice of topic and partition, and the serdes. No
// other operator runs inside encode, so a panic comes from that code.
func (s *sink) encode(
	r *engine.Rec, null bool, topic *string, count *int32,
) (key, value []byte, partition int32, err error) {
	if s.guarded {
		defer func() {
			if p := recover(); p != nil {
				err = &current.PanicError{Value: p, Stack: debug.Stack()}
			}
		}()
	}
	if s.Choose != nil {
		if *topic = s.Choose(s.k, s.v); *topic == "" {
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
			if s.Value.Decode(r.RawValue, s.decoded) == nil { // a later sink may pass these bytes on
				rawValue, hasValue = r.RawValue, true
			}
		}
	}
	switch {
	case s.isRaw(r, s.RawKey) && hasKey:
		key = rawKey
	case !r.NullKey:
		if key, err = s.Key.Encode(s.keyBuf[:0], s.k); err != nil {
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
		if value, err = s.Value.Encode(s.valueBuf[:0], s.v); err != nil {
			return nil, nil, 0, fmt.Errorf("encode value for topic %q: %w", *topic, err)
		}
		if value != nil {
			s.valueBuf = value
		}
	}
	switch {
	case s.Partition != nil:
		p := s.Partition(s.k, s.v, int(*count))
		if p < 0 || p >= int(*count) {
			return nil, nil, 0, fmt.Errorf("the partitioner chose partition %d of topic %q; it has partitions 0 to %d",
				p, *topic, *count-1)
		}
		partition = int32(p)
	case key == nil:
		partition = -1
	case s.Place != nil:
		partition, err = s.Place.Partition(s.k, *count)
	default:
		partition = s.Hash.Partition(key[:max(0, len(key)-s.Tail)], *count)
	}
	return key, value, partition, err
}
