package store

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"sync/atomic"
	"time"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/element"
)

// Errors of readers for a partition that has not answered for some seconds. Ask again later.
var (
	// ErrRestoring means that an instance has taken over the partition and is restoring its state,
	// or that this instance has not joined the group yet.
	ErrRestoring = state.ErrRestoring
	// ErrMoved means that the partition is on its way from one instance to another. A version that
	// a cut-over has retired always returns it: query the version that the error names.
	ErrMoved = state.ErrMoved
	// ErrUnreachable means that the instance with the partition does not respond, or has no
	// address. If the instance is dead, others take over its partitions when its session has ended.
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
// test. Many goroutines may use a reader.
//
// A reader sees committed entries that have not expired. If another instance has a key, the reader
// queries that instance. If a processor writes the store, kolk does not know a key's partition, so
// Get tries each in turn. So it does for a missing key, until the keys of the input have shown
// which client partitions it. Reads of a key never go back in time, with two exceptions:
// [AllowStale], and an instance that has lost its network, which responds from its last commit
// until it notices that the group has evicted it.
//
// A loop sees each partition as one commit has left it, and may take up to five minutes for each.
// You can break out of it without closing anything. A loop pauses each task while it copies the
// entries that are not on disk yet, so frequent loops slow processing down. An instance serves up
// to 64 scans at a time, and refuses more with ErrBusy.
//
// While a partition moves, is being restored or cannot be reached, a read waits and tries again. It
// fails with ErrMoved, ErrRestoring or ErrUnreachable after five seconds, or when ctx ends. It
// fails at once if 4,096 others are waiting, or if a loop has already seen entries of that
// partition. Owner does not wait. Nor does a read before the App has connected to the brokers, so
// call kolk.App.WaitReady first. An owner that falls silent on an open connection holds a Get for
// ten seconds, and a loop for up to five minutes, so give ctx a deadline.
type KeyValueReader[K comparable, V any] interface {
	// Get returns the value and whether there is one.
	Get(ctx context.Context, key K) (V, bool, error)
	// Entry is like Get, but also returns the time of the last write.
	Entry(ctx context.Context, key K) (Entry[K, V], bool, error)
	// Range visits the keys between from and to, both included. It visits one partition after the
	// other, each in the order of the encoded keys. The loop ends after an error.
	//
	// Keys are compared by their encoded bytes. As text or JSON, 120 comes before 20, so pad such
	// numbers with zeros, or use serde.Int64 for numbers that are never negative.
	Range(ctx context.Context, from, to K) iter.Seq2[Entry[K, V], error]
	// Prefix visits the keys whose encoded form starts with prefix, in the same order.
	Prefix(ctx context.Context, prefix []byte) iter.Seq2[Entry[K, V], error]
	// All visits all keys, in the same order.
	All(ctx context.Context) iter.Seq2[Entry[K, V], error]
	// Owner returns the instance that has a key, whether there is an entry or not.
	Owner(ctx context.Context, key K) (Owner, error)
}

// reader is the common part of all readers.
type reader struct {
	decl       *state.Decl
	view       state.View
	key, value *codec
	bound      atomic.Pointer[bound] // nil before the first call
}

// bound has the serdes of a store, bound to their topic.
type bound struct {
	key, value  *codec
	partitionOf state.Locator[any] // nil if only the tasks know the partition of a key
}

// result is an entry that a query has found.
type result struct {
	key, value any
	at, lo, hi int64 // as in state.Found
}

// results are the entries that a query finds. The query ends with the first error of visit.
type results func(visit func(result) error) error

func init() {
	state.ReadNone = func(h state.Declared, v state.View) any {
		return h.(interface{ readNone(state.View) any }).readNone(v)
	}
}

// unnamed returns the reader of a handle that names no store.
//
//go:noinline
func unnamed(v state.View) *reader { return &reader{decl: new(state.Decl), view: v} }

// bind returns the serdes. It may ask a server about them at its first call.
func (r *reader) bind(ctx context.Context) (*bound, error) {
	if err := context.Cause(ctx); err != nil {
		return nil, r.failed(err)
	}
	if err := r.view.Err(); err != nil {
		return nil, r.failed(err)
	}
	if c := r.bound.Load(); c != nil {
		return c, nil
	}
	key, value, unbound := bindBoth(ctx, r.decl, r.view.Topic(), r.key, r.value)
	if unbound != nil {
		return nil, r.failed(unbound.Err)
	}
	c := &bound{key: key, value: value}
	if p, ok := r.decl.KeyPartitioner.(state.AnyPartitioner); ok {
		var err error
		if c.partitionOf, err = p.OfAny(ctx, r.view, key.typ); err != nil {
			return nil, r.failed(err)
		}
	}
	r.bound.Store(c)
	return c, nil
}

func (r *reader) failed(err error) error {
	return fmt.Errorf("read store %q: %w", r.decl.Name, err)
}

// tasks returns the number of tasks that have the store. If the application has just stopped, tasks
// returns an error, so that the store does not look empty.
func (r *reader) tasks() (int32, error) {
	n := r.view.Tasks()
	if err := r.view.Err(); n == 0 && err != nil {
		return 0, r.failed(err)
	}
	return n, nil
}

// ask asks the partition of a key. If only the tasks know their keys, ask asks one after the other
// until one of them has an entry. So it does after a wrong guess.
func (r *reader) ask(ctx context.Context, key any, q state.Question,
	visit func(result) error) error {
	c, err := r.bind(ctx)
	if err != nil {
		return err
	}
	if q.Key, err = c.key.encode(key); err != nil {
		return r.failed(fmt.Errorf("encode key %v: %w", key, err))
	}
	if q.Key == nil || len(q.Key) > state.MaxKey {
		return nil // no store has such a key
	}
	q.IsReverse = isReverse(ctx, &q)
	first := int32(-1)
	if c.partitionOf != nil {
		var isGuess bool
		first, isGuess, err = c.partitionOf(ctx, key, false)
		if err != nil {
			return r.failed(err)
		}
		if found, err := r.askOne(ctx, c, first, &q, visit); found || err != nil || !isGuess {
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
func (r *reader) askAll(
	ctx context.Context, q state.Question, visit func(result) error,
) error {
	c, err := r.bind(ctx)
	if err != nil {
		return err
	}
	n, err := r.tasks()
	if err != nil {
		return err
	}
	q.IsReverse = isReverse(ctx, &q)
	for p := range n {
		if q.IsReverse {
			p = n - 1 - p
		}
		if _, err := r.askOne(ctx, c, p, &q, visit); err != nil {
			return err
		}
	}
	return nil
}

// askOne asks one partition. It ends with the first error of visit.
func (r *reader) askOne(ctx context.Context, c *bound, partition int32, q *state.Question,
	visit func(result) error) (found bool, err error) {
	var inside error
	err = r.view.Ask(ctx, partition, q, func(f state.Found) bool {
		found = true
		if inside = context.Cause(ctx); inside == nil {
			inside = r.decode(c, f, q.Op == state.OpGet, visit)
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

// decode passes an entry to visit. The caller of a query for one entry knows its key.
func (r *reader) decode(c *bound, f state.Found, hasKey bool, visit func(result) error) (err error) {
	e := result{at: f.At, lo: f.Lo, hi: f.Hi}
	if r.decl.Ends != nil {
		e.hi = r.decl.Ends(f.Lo)
	}
	if hasKey {
		e.value, err = c.value.decode(f.Value)
	} else if e.key, err = c.key.decode(f.Key); err != nil {
		err = fmt.Errorf("decode key %x: %w", f.Key, err)
	} else if e.value, err = c.value.decode(f.Value); err != nil {
		err = fmt.Errorf("decode the value of key %x: %w", f.Key, err)
	}
	if err != nil {
		return err
	}
	return visit(e)
}

// one returns the entry of a key for a question with OpGet.
func (r *reader) one(ctx context.Context, key any, lo, hi int64) (e result, ok bool, err error) {
	q, visit := state.Question{Op: state.OpGet, Lo: lo, Hi: hi}, func(found result) error {
		e, ok = found, true
		return nil
	}
	if w, isWatch := ctx.Value(watcherKey{}).(*watcher); isWatch {
		err = w.ask(ctx, r, key, q, visit)
	} else {
		err = r.ask(ctx, key, q, visit)
	}
	if err != nil {
		return result{}, false, err
	}
	e.key = key
	return e, ok, nil
}

// all returns what all partitions answer.
func (r *reader) all(ctx context.Context, q state.Question) results {
	return func(visit func(result) error) error { return r.askAll(ctx, q, visit) }
}

// prefix returns the entries whose encoded keys start with prefix.
func (r *reader) prefix(ctx context.Context, prefix []byte) results {
	return r.all(ctx, state.Question{Op: state.OpRange, From: prefix, To: element.After(prefix)})
}

// between returns the entries between two keys, both included. A nil key is the end of the store.
func (r *reader) between(ctx context.Context, from, to any) results {
	return r.keysBetween(ctx, state.Question{Op: state.OpRange}, from, to)
}

func (r *reader) keysBetween(ctx context.Context, of state.Question, from, to any) results {
	return func(visit func(result) error) error {
		c, err := r.bind(ctx)
		if err != nil {
			return err
		}
		q := of
		if from != nil {
			if q.From, err = c.key.encode(from); err != nil {
				return r.failed(fmt.Errorf("%w: encode key %v: %w", state.ErrQuestion, from, err))
			}
		}
		if to != nil {
			if q.To, err = c.key.encode(to); err != nil {
				return r.failed(fmt.Errorf("%w: encode key %v: %w", state.ErrQuestion, to, err))
			}
			q.To = append(q.To, 0)
		}
		return r.askAll(ctx, q, visit)
	}
}

// during returns the windows or sessions of a time. If key is nil, they are those of all keys.
func (r *reader) during(ctx context.Context, key any, from, to time.Time) results {
	q := state.Question{Op: state.OpAll, Lo: from.UnixMilli(), Hi: to.UnixMilli()}
	if key == nil {
		return r.all(ctx, q)
	}
	q.Op = state.OpFetch
	return func(visit func(result) error) error { return r.ask(ctx, key, q, visit) }
}

// each passes the results to yield until it returns false.
func (rs results) each(yield func(result) bool) error {
	err := rs(func(e result) error {
		if !yield(e) {
			return errStop
		}
		return nil
	})
	if errors.Is(err, errStop) {
		return nil
	}
	return err
}

// iterate returns the iterator over results.
//
//go:noinline
func iterate[E any](rs results, typed func(result) E) iter.Seq2[E, error] {
	return func(yield func(E, error) bool) {
		if err := rs.each(func(e result) bool { return yield(typed(e), nil) }); err != nil {
			var none E
			yield(none, err)
		}
	}
}

// owner returns the instance that has a key.
func (r *reader) owner(ctx context.Context, key any) (Owner, error) {
	c, err := r.bind(ctx)
	if err != nil {
		return Owner{}, err
	}
	var p int32
	switch {
	case c.partitionOf != nil:
		if p, _, err = c.partitionOf(ctx, key, true); err != nil {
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
