package topology

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/serde"
)

// Record encodes key and value as a record of the topic. It is for programs that write the topic
// with a Kafka client of their own. The client sets the time and the partition. For a topic with
// PartitionedBy, use kgo.ManualPartitioner and set Record.Partition.
//
//go:noinline
func (t Topic[K, V]) Record(key K, value V) (*kgo.Record, error) { return t.spec.record(&key, &value) }

func (t *topicSpec) record(key, value any) (*kgo.Record, error) {
	if t == nil || t.outsideKey == nil {
		return nil, errNoTopic
	}
	k, err := t.outsideKey.encode(key)
	if err != nil {
		return nil, fmt.Errorf("topic %s: encode key: %w", t.name, err)
	}
	v, err := t.outsideValue.encode(value)
	if err != nil {
		return nil, fmt.Errorf("topic %s: encode value: %w", t.name, err)
	}
	return &kgo.Record{Topic: t.name, Key: k, Value: v}, nil
}

// Decode returns the key and value of a record of the topic. For a null key it returns the zero K.
// For a null value it returns ErrNullValue, unless the topic's serde is serde.Optional.
//
//go:noinline
func (t Topic[K, V]) Decode(r *kgo.Record) (key K, value V, err error) {
	err = t.spec.decode(r, &key, &value)
	return key, value, err
}

func (t *topicSpec) decode(r *kgo.Record, key, value any) error {
	if t == nil || t.outsideKey == nil {
		return errNoTopic
	}
	failed := func(what string, err error) error {
		return fmt.Errorf("topic %s, partition %d, offset %d: %s: %w", r.Topic, r.Partition, r.Offset, what, err)
	}
	header := func(name string) []byte {
		for _, h := range slices.Backward(r.Headers) {
			if h.Key == name {
				return h.Value
			}
		}
		return nil
	}
	if r.Key != nil {
		if err := t.outsideKey.decode(r.Key, header, key); err != nil {
			return failed("decode key", err)
		}
	}
	if r.Value == nil {
		if setNull := t.value.typ.Codec(t.value.s).SetNull; setNull != nil {
			setNull(value)
			return nil
		}
		return failed("decode value", ErrNullValue)
	}
	if err := t.outsideValue.decode(r.Value, header, value); err != nil {
		return failed("decode value", err)
	}
	return nil
}

// ErrNullValue is the error that Topic.Decode returns for a record with a null value. In a table,
// such a record deletes the row.
var ErrNullValue = errors.New("the value is null")

var errNoTopic = errors.New("topology: the Topic was not made by NewTopic")

// onDemand is a serde that is bound to its topic at the first use. It encodes and decodes records
// outside of a running application. Copies of a Topic share it.
type onDemand struct {
	declared anyCodec
	at       serde.Target
	// local binds a serde that is no Binder, and so needs no network and no turn. Else it is nil.
	local func() (*operator.Codec, error)

	// turn has one element while a call uses the fields below. It is no Mutex, because the clock of
	// synctest stands still while a goroutine waits for a Mutex.
	turn     chan struct{}
	bound    *operator.Codec
	boundAt  time.Time
	err      error // of the last call of Bind, if it failed
	failedAt time.Time
}

func newOnDemand(c anyCodec, at serde.Target) *onDemand {
	s := &onDemand{declared: c, at: at, turn: make(chan struct{}, 1)}
	if !c.typ.IsBinder(c.s) {
		s.local = sync.OnceValues(func() (*operator.Codec, error) { return s.bind(context.Background()) })
	}
	return s
}

func (s *onDemand) bind(ctx context.Context) (*operator.Codec, error) {
	bound, err := s.declared.typ.Bind(ctx, s.declared.s, s.at)
	if err != nil {
		return nil, err
	}
	return new(s.declared.typ.Codec(bound)), nil
}

// bindWithin is how long the first use may wait for a schema registry.
const bindWithin = 30 * time.Second

// ready returns the bound serde. Calls that wait while one call gets no answer share its error:
// otherwise a service with many requests would ask a slow registry again for each of them, in turn.
func (s *onDemand) ready() (*operator.Codec, error) {
	if s.local != nil {
		return s.local()
	}
	called := time.Now()
	s.turn <- struct{}{}
	defer func() { <-s.turn }()
	if s.bound != nil {
		return s.bound, nil
	}
	if s.failedAt.After(called) {
		return nil, s.err
	}
	ctx, cancel := context.WithTimeout(context.Background(), bindWithin)
	defer cancel()
	bound, err := s.bind(ctx)
	if err != nil {
		s.err, s.failedAt = err, time.Now()
		return nil, err
	}
	s.bound, s.boundAt = bound, time.Now()
	return bound, nil
}

// bindAgain is how long a serde that cannot encode is kept.
const bindAgain = 10 * time.Second

// forget makes the next use bind the serde anew, unless it was bound a moment ago. The schema may
// have been registered since. forget reports whether it did so.
func (s *onDemand) forget() bool {
	s.turn <- struct{}{}
	defer func() { <-s.turn }()
	if s.bound == nil || time.Since(s.boundAt) < bindAgain {
		return false
	}
	s.bound = nil
	return true
}

// try calls encode with the bound serde. If that fails, it may bind again and try once more.
func (s *onDemand) try(encode func(*operator.Codec) error) error {
	b, err := s.ready()
	if err != nil {
		return err
	}
	if err = encode(b); err != nil && s.forget() {
		if b, err = s.ready(); err == nil {
			err = encode(b)
		}
	}
	return err
}

func (s *onDemand) encode(p any) (out []byte, err error) {
	err = s.try(func(b *operator.Codec) (err error) { out, err = b.Encode(nil, p); return err })
	return out, err
}

// unready is the error of a serde that has not looked at a record, because it cannot be bound.
type unready struct{ error }

func (e unready) Unwrap() error { return e.error }

// SerdeIsUnready tells package sqlsink that the record is not at fault.
func (unready) SerdeIsUnready() {}

// decode ignores the headers if header is nil.
func (s *onDemand) decode(src []byte, header func(string) []byte, p any) error {
	switch b, err := s.ready(); {
	case err != nil:
		return unready{err}
	case header != nil && b.DecodeWith != nil:
		return b.DecodeWith(src, header, p)
	default:
		return b.Decode(src, p)
	}
}

// outside is an onDemand as an engine.Codec.
type outside[T any] onDemand

// Encode implements engine.Codec.
//
//go:noinline
func (s *outside[T]) Encode(dst []byte, v T) ([]byte, error) {
	out := dst
	err := (*onDemand)(s).try(func(b *operator.Codec) (err error) {
		out, err = b.Serde.(serde.Serde[T]).Encode(dst, v)
		return err
	})
	return out, err
}

// Decode implements engine.Codec.
//
//go:noinline
func (s *outside[T]) Decode(src []byte) (v T, err error) {
	err = (*onDemand)(s).decode(src, nil, &v)
	return v, err
}
