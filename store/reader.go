package store

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"sync/atomic"
	"time"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
)

// Errors of readers for a partition that cannot answer now. Wait a little, and ask again.
var (
	// ErrRestoring means that an instance has taken over the partition, and restores its state.
	ErrRestoring = state.ErrRestoring
	// ErrMoved means that the partition is on its way from one instance to another.
	ErrMoved = state.ErrMoved
	// ErrUnreachable means that the instance with the partition does not answer. If the instance is
	// dead, others take over its partitions when its session has ended.
	ErrUnreachable = state.ErrUnreachable
)

// Owner says where the state of a key is.
type Owner struct {
	Partition int32
	Instance  string // id of the instance, which it keeps over restarts
	URL       string // at which other instances ask it; empty if they cannot
	IsHere    bool   // the instance is this one
}

// KeyValueReader reads the state of a key-value store from outside of the topology. App.Store of
// package kolk returns it for a running application, and Driver.Store of package topologytest for a
// test.
//
// A reader sees committed entries that have not expired. If another instance has a key, the reader
// asks that instance. A loop sees each partition as one commit has left it, however long the loop
// takes. Many goroutines may use a reader.
type KeyValueReader[K comparable, V any] interface {
	// Get returns the value and whether there is one.
	Get(ctx context.Context, key K) (V, bool, error)
	// Entry is like Get, but also returns the time of the last write.
	Entry(ctx context.Context, key K) (Entry[K, V], bool, error)
	// Range visits the keys between from and to, both included. It visits one partition after the
	// other, each in the order of the encoded keys. The loop ends after an error.
	Range(ctx context.Context, from, to K) iter.Seq2[Entry[K, V], error]
	// Prefix visits the keys whose encoded form starts with prefix, in the same order.
	Prefix(ctx context.Context, prefix []byte) iter.Seq2[Entry[K, V], error]
	// All visits all keys, in the same order.
	All(ctx context.Context) iter.Seq2[Entry[K, V], error]
	// Owner returns the instance that has a key, whether there is an entry or not.
	Owner(ctx context.Context, key K) (Owner, error)
}

// reader is the common part of all readers.
type reader[K comparable, V any] struct {
	decl  *state.Decl
	view  state.View
	key   serde.Serde[K]
	value serde.Serde[V]
	codec atomic.Pointer[codec[K, V]] // nil before the first call
}

// codec has the serdes of a store, bound to their topic.
type codec[K comparable, V any] struct {
	key         serde.Serde[K]
	value       serde.Serde[V]
	partitionOf func(K) (int32, error) // returns the partition of a key; nil if only the tasks know it
	isGuess     bool                   // the key may be in another partition
}

// reads sets how a declared store is read.
func reads[K comparable, V any](d *state.Decl, key serde.Serde[K], value serde.Serde[V], open func(*reader[K, V]) any) {
	d.Read = func(v state.View) any { return open(&reader[K, V]{decl: d, view: v, key: key, value: value}) }
}

func init() {
	state.ReadNone = func(h state.Declared, v state.View) any {
		return h.(interface{ readNone(state.View) any }).readNone(v)
	}
}

// unnamed returns the reader of a handle that names no store.
func unnamed[K comparable, V any](v state.View) *reader[K, V] {
	return &reader[K, V]{decl: new(state.Decl), view: v}
}

// bind returns the codec. It may ask a server about the serdes at its first call.
func (r *reader[K, V]) bind(ctx context.Context) (*codec[K, V], error) {
	if err := context.Cause(ctx); err != nil {
		return nil, r.failed(err)
	}
	if err := r.view.Err(); err != nil {
		return nil, r.failed(err)
	}
	if c := r.codec.Load(); c != nil {
		return c, nil
	}
	c, topic, use := new(codec[K, V]), r.view.Topic(), serde.Owns
	if topic == r.decl.Source {
		use = serde.Copies
	}
	var err error
	if c.key, err = serde.Bind(ctx, r.key, serde.Target{Topic: topic, Key: true, Use: use}); err != nil {
		return nil, r.failed(err)
	}
	if c.value, err = serde.Bind(ctx, r.value, serde.Target{Topic: topic, Use: use}); err != nil {
		return nil, r.failed(err)
	}
	if partitioner, ok := r.decl.KeyPartitioner.(state.KeyPartitioner[K]); ok {
		if c.partitionOf, c.isGuess, err = partitioner(ctx, r.view); err != nil {
			return nil, r.failed(err)
		}
	}
	r.codec.Store(c)
	return c, nil
}

func (r *reader[K, V]) failed(err error) error {
	return fmt.Errorf("read store %q: %w", r.decl.Name, err)
}

// tasks returns the number of tasks that have the store. If the application has just stopped, tasks
// returns an error, so that the store does not look empty.
func (r *reader[K, V]) tasks() (int32, error) {
	n := r.view.Tasks()
	if err := r.view.Err(); n == 0 && err != nil {
		return 0, r.failed(err)
	}
	return n, nil
}

// ask asks the partition of a key. If only the tasks know their keys, ask asks one after the other
// until one of them has an entry. So it does after a wrong guess.
func (r *reader[K, V]) ask(ctx context.Context, key K, q state.Question,
	visit func(*codec[K, V], state.Found) error) error {
	c, err := r.bind(ctx)
	if err != nil {
		return err
	}
	if q.Key, err = c.key.Encode(nil, key); err != nil {
		return r.failed(fmt.Errorf("encode key %v: %w", key, err))
	}
	if q.Key == nil || len(q.Key) > state.MaxKey {
		return nil // no store has such a key
	}
	first := int32(-1)
	if c.partitionOf != nil {
		if first, err = c.partitionOf(key); err != nil {
			return r.failed(err)
		}
		if found, err := r.askOne(ctx, c, first, &q, visit); found || err != nil || !c.isGuess {
			return err
		}
	}
	n, err := r.tasks()
	if err != nil {
		return err
	}
	for p := range n {
		if first >= 0 {
			// Programs that route queries by Owner need no addresses, and must still learn of missing keys.
			if o, err := r.view.Owner(p); p == first || err == nil && !o.IsHere && o.URL == "" {
				continue
			}
		}
		if found, err := r.askOne(ctx, c, p, &q, visit); found || err != nil {
			return err
		}
	}
	return nil
}

// askAll asks one partition after the other.
func (r *reader[K, V]) askAll(
	ctx context.Context, q state.Question, visit func(*codec[K, V], state.Found) error,
) error {
	c, err := r.bind(ctx)
	if err != nil {
		return err
	}
	n, err := r.tasks()
	if err != nil {
		return err
	}
	for p := range n {
		if _, err := r.askOne(ctx, c, p, &q, visit); err != nil {
			return err
		}
	}
	return nil
}

// askOne asks one partition. It ends with the first error of visit.
func (r *reader[K, V]) askOne(ctx context.Context, c *codec[K, V], partition int32, q *state.Question,
	visit func(*codec[K, V], state.Found) error) (found bool, err error) {
	var inside error
	err = r.view.Ask(ctx, partition, q, func(f state.Found) bool {
		found = true
		if inside = context.Cause(ctx); inside == nil {
			inside = visit(c, f)
		}
		return inside == nil
	})
	if err == nil {
		err = inside
	}
	if err != nil && !errors.Is(err, errStop) {
		err = fmt.Errorf("read store %q, partition %d: %w", r.decl.Name, partition, err)
	}
	return found, err
}

// errStop is the error with which a loop ends early.
var errStop = errors.New("stop")

// iterate returns the iterator for what each visits.
func iterate[E any](each func(visit func(E) error) error) iter.Seq2[E, error] {
	return func(yield func(E, error) bool) {
		err := each(func(e E) error {
			if !yield(e, nil) {
				return errStop
			}
			return nil
		})
		if err != nil && !errors.Is(err, errStop) {
			var none E
			yield(none, err)
		}
	}
}

// owner returns the instance that has a key.
func (r *reader[K, V]) owner(ctx context.Context, key K) (Owner, error) {
	c, err := r.bind(ctx)
	if err != nil {
		return Owner{}, err
	}
	var p int32
	switch {
	case c.partitionOf != nil:
		if p, err = c.partitionOf(key); err != nil {
			return Owner{}, r.failed(err)
		}
	case r.view.Tasks() > 1:
		return Owner{}, r.failed(errors.New("the topology does not say which partition has a key: " +
			"a processor writes the store, or a function of yours partitions its topic by more than the key"))
	}
	o, err := r.view.Owner(p)
	if err != nil {
		return Owner{}, fmt.Errorf("read store %q, partition %d: %w", r.decl.Name, p, err)
	}
	return Owner{Partition: p, Instance: o.Process, URL: o.URL, IsHere: o.IsHere}, nil
}

// keyValueReader reads a key-value store.
type keyValueReader[K comparable, V any] struct{ *reader[K, V] }

// Get returns the value and whether there is one.
func (r keyValueReader[K, V]) Get(ctx context.Context, key K) (V, bool, error) {
	e, ok, err := r.Entry(ctx, key)
	return e.Value, ok, err
}

// Entry returns the value together with the time of its last write.
func (r keyValueReader[K, V]) Entry(ctx context.Context, key K) (e Entry[K, V], ok bool, err error) {
	err = r.ask(ctx, key, state.Question{Op: state.OpGet}, func(c *codec[K, V], f state.Found) (err error) {
		e.Key, e.Time, ok = key, time.UnixMilli(f.At), true
		e.Value, err = c.value.Decode(f.Value)
		return err
	})
	if err != nil {
		return Entry[K, V]{}, false, err
	}
	return e, ok, nil
}

// Range visits the keys between from and to.
func (r keyValueReader[K, V]) Range(ctx context.Context, from, to K) iter.Seq2[Entry[K, V], error] {
	return iterate(func(visit func(Entry[K, V]) error) error {
		c, err := r.bind(ctx)
		if err != nil {
			return err
		}
		first, err := c.key.Encode(nil, from)
		if err != nil {
			return r.failed(fmt.Errorf("encode key %v: %w", from, err))
		}
		last, err := c.key.Encode(nil, to)
		if err != nil {
			return r.failed(fmt.Errorf("encode key %v: %w", to, err))
		}
		return r.between(ctx, first, append(last, 0), visit)
	})
}

// Prefix visits the keys whose encoded form starts with prefix.
func (r keyValueReader[K, V]) Prefix(ctx context.Context, prefix []byte) iter.Seq2[Entry[K, V], error] {
	return iterate(func(visit func(Entry[K, V]) error) error { return r.between(ctx, prefix, after(prefix), visit) })
}

// All visits all keys.
func (r keyValueReader[K, V]) All(ctx context.Context) iter.Seq2[Entry[K, V], error] {
	return r.Prefix(ctx, nil)
}

func (r keyValueReader[K, V]) between(ctx context.Context, from, to []byte, visit func(Entry[K, V]) error) error {
	return r.askAll(ctx, state.Question{Op: state.OpRange, From: from, To: to}, func(c *codec[K, V], f state.Found) error {
		key, err := c.key.Decode(f.Key)
		if err != nil {
			return fmt.Errorf("decode key %x: %w", f.Key, err)
		}
		value, err := c.value.Decode(f.Value)
		if err != nil {
			return fmt.Errorf("decode the value of key %x: %w", f.Key, err)
		}
		return visit(Entry[K, V]{key, value, time.UnixMilli(f.At)})
	})
}

// Owner returns the instance that has a key.
func (r keyValueReader[K, V]) Owner(ctx context.Context, key K) (Owner, error) {
	return r.owner(ctx, key)
}
