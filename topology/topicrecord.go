package topology

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/serde"
)

// Record encodes key and value as a record of the topic. It is for programs that write the topic
// with a Kafka client of their own. The client sets the time and the partition. For a topic with
// PartitionedBy, use kgo.ManualPartitioner and set Record.Partition.
func (t Topic[K, V]) Record(key K, value V) (*kgo.Record, error) {
	if t.outside == nil {
		return nil, errNoTopic
	}
	k, err := t.outside.key.Encode(nil, key)
	if err != nil {
		return nil, fmt.Errorf("topic %s: encode key: %w", t.name, err)
	}
	v, err := t.outside.value.Encode(nil, value)
	if err != nil {
		return nil, fmt.Errorf("topic %s: encode value: %w", t.name, err)
	}
	return &kgo.Record{Topic: t.name, Key: k, Value: v}, nil
}

// Decode returns the key and value of a record of the topic. For a null key it returns the zero K.
// For a null value it returns ErrNullValue, unless the topic's serde is serde.Optional.
func (t Topic[K, V]) Decode(r *kgo.Record) (key K, value V, err error) {
	if t.outside == nil {
		return key, value, errNoTopic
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
		if key, err = t.outside.key.DecodeWith(r.Key, header); err != nil {
			return key, value, failed("decode key", err)
		}
	}
	if r.Value == nil {
		if n, ok := t.value.(serde.Nullable[V]); ok {
			return key, n.Null(), nil
		}
		return key, value, failed("decode value", ErrNullValue)
	}
	if value, err = t.outside.value.DecodeWith(r.Value, header); err != nil {
		return key, value, failed("decode value", err)
	}
	return key, value, nil
}

// ErrNullValue is the error that Topic.Decode returns for a record with a null value. In a table,
// such a record deletes the row.
var ErrNullValue = errors.New("the value is null")

var errNoTopic = errors.New("topology: the Topic was not made by NewTopic")

// outside encodes and decodes records of a topic outside of a running application. Copies of a
// Topic share it.
type outside[K comparable, V any] struct {
	key   onDemand[K]
	value onDemand[V]
}

// onDemand is a serde that is bound to its topic at the first use.
type onDemand[T any] struct {
	serde.Serde[T]
	at serde.Target
	// local binds a serde that is no Binder, and so needs no network and no turn.
	local func() (serde.Serde[T], error)

	// turn has one element while a call uses the fields below. It is no Mutex, because the clock of
	// synctest stands still while a goroutine waits for a Mutex.
	turn     chan struct{}
	bound    serde.Serde[T]
	boundAt  time.Time
	err      error // of the last call of Bind, if it failed
	failedAt time.Time
}

func newOnDemand[T any](s serde.Serde[T], at serde.Target) onDemand[T] {
	local := sync.OnceValues(func() (serde.Serde[T], error) { return serde.Bind(context.Background(), s, at) })
	return onDemand[T]{Serde: s, at: at, local: local, turn: make(chan struct{}, 1)}
}

// bindWithin is how long the first use may wait for a schema registry.
const bindWithin = 30 * time.Second

// ready returns the bound serde. Calls that wait while one call gets no answer share its error:
// otherwise a service with many requests would ask a slow registry again for each of them, in turn.
func (s *onDemand[T]) ready() (serde.Serde[T], error) {
	if _, ok := s.Serde.(serde.Binder[T]); !ok {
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
	bound, err := serde.Bind(ctx, s.Serde, s.at)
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
func (s *onDemand[T]) forget() bool {
	s.turn <- struct{}{}
	defer func() { <-s.turn }()
	if s.bound == nil || time.Since(s.boundAt) < bindAgain {
		return false
	}
	s.bound = nil
	return true
}

// Encode implements engine.Codec.
func (s *onDemand[T]) Encode(dst []byte, v T) ([]byte, error) {
	b, err := s.ready()
	if err != nil {
		return dst, err
	}
	out, err := b.Encode(dst, v)
	if err != nil && s.forget() {
		if b, err = s.ready(); err == nil {
			out, err = b.Encode(dst, v)
		}
	}
	return out, err
}

// Decode implements engine.Codec.
func (s *onDemand[T]) Decode(src []byte) (v T, err error) {
	b, err := s.ready()
	if err != nil {
		return v, err
	}
	return b.Decode(src)
}

// DecodeWith is Decode for a record with headers.
func (s *onDemand[T]) DecodeWith(src []byte, header func(string) []byte) (v T, err error) {
	b, err := s.ready()
	if err != nil {
		return v, err
	}
	return serde.DecodeWith(b, src, header)
}
