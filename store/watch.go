package store

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/kolkstreams/kolk/internal/state"
)

// Watched is what a key has had at a commit.
type Watched[V any] struct {
	Value  V
	Exists bool // false if the key has no entry
}

// Watch gives the value of a key, and then its committed changes. r is a KeyValueReader, a
// WindowReader or a VersionedReader. A loop that is slower than the commits skips to the latest
// value, and holds nobody up. It never gets an earlier commit after a later one, but with
// kolk.AtLeastOnce it can see values again after a crash. With [After], the first value has the
// token's effects. A session gets another key when it grows, so its watcher sees a delete.
//
// The loop continues when the key's task moves or restarts. It ends with an error when ctx ends or
// this instance stops, and after five minutes without a first value or without contact with the
// key's owner. For a global table, that is contact with the brokers.
//
// An instance takes 4,096 watchers, and refuses more with ErrBusy. Standbys serve none. If a
// processor writes the store, the watcher of an absent key waits in every instance, because the
// key's partition is unknown.
func Watch[K, V any](
	ctx context.Context, r interface {
		Get(context.Context, K) (V, bool, error)
	}, key K,
) iter.Seq2[Watched[V], error] {
	return func(yield func(Watched[V], error) bool) {
		var now Watched[V]
		get := func(ctx context.Context) (err error) {
			now.Value, now.Exists, err = r.Get(ctx, key)
			return err
		}
		if err := watch(ctx, get, func() bool { return yield(now, nil) }); err != nil {
			yield(Watched[V]{}, err)
		}
	}
}

const longestUnreachable = 5 * time.Minute

var errForeign = errors.New("the reader is not that of a store; use the result of App.Store or Driver.Store")

// watcher is the view through which a watch reads. It notes whom Get asks, and then waits there.
type watcher struct {
	state.View
	of, through *reader
	end         func()
	question    state.Question
	positions   map[int32]int64 // by partition
	asked       []int32         // in the last Get; only the one with the entry, if there is one
	home        int32           // had the entry in the Get before; -1 if none did
	digest      uint64
}

type watcherKey struct{}

func watch(ctx context.Context, get func(context.Context) error, show func() bool) error {
	w := &watcher{positions: make(map[int32]int64), home: -1, end: func() {}}
	defer func() { w.end() }()
	ctx = context.WithValue(ctx, watcherKey{}, w)
	var shown *uint64
	reached := time.Now()
	for pause := time.Duration(0); ; {
		w.asked, w.digest = nil, 0
		err := get(ctx)
		if err == nil && w.of == nil {
			return fmt.Errorf("watch a key: %w", errForeign)
		}
		if err == nil {
			if (shown == nil || *shown != w.digest) && !show() {
				return nil
			}
			shown, reached = new(w.digest), time.Now()
			if err = w.await(ctx); err == nil {
				pause = 0
				continue
			}
		}
		// An instance that is cut off from its group knows no owner, and so gets ErrMoved.
		if shown != nil && !errors.Is(err, ErrUnreachable) && !errors.Is(err, ErrMoved) {
			reached = time.Now()
		}
		isCrowded := shown != nil && errors.Is(err, ErrBusy) // the owner has no room to wait in
		if !state.Passes(err) && !isCrowded || time.Since(reached) > longestUnreachable {
			return err
		}
		pause = min(2*pause+5*time.Millisecond, 500*time.Millisecond)
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return fmt.Errorf("watch a key: %w (last: %s)", context.Cause(ctx), err.Error())
		}
	}
}

// ask is reader.ask for a watch.
func (w *watcher) ask(ctx context.Context, r *reader, key any, q state.Question, visit func(result) error) error {
	v, ok := r.view.(state.Watchable)
	if !ok || w.of != nil && w.of != r || w.asked != nil {
		return r.failed(errForeign)
	}
	if w.of == nil {
		view, end, err := v.BeginWatch()
		if err != nil {
			return r.failed(err)
		}
		w.View, w.end, w.of, w.through = view, end, r, &reader{decl: r.decl, view: w, key: r.key, value: r.value}
	}
	if w.home >= 0 { // else a store that a processor writes would be searched for each change
		if found, err := w.through.askOne(ctx, w.through.bound.Load(), w.home, &w.question, visit); found || err != nil {
			return err
		}
		w.home, w.asked = -1, nil
	}
	return w.through.ask(ctx, key, q, visit)
}

func (w *watcher) seen(partition int32) *state.Seen {
	position, ok := w.positions[partition]
	if !ok {
		position = -1
	}
	return &state.Seen{Position: position, Digest: w.digest}
}

// Ask implements state.View.
func (w *watcher) Ask(ctx context.Context, partition int32, q *state.Question, visit func(state.Found) bool) error {
	own := *q
	w.question, w.asked, own.Seen = *q, append(w.asked, partition), w.seen(partition)
	_, own.HasWaited = w.positions[partition]
	err := w.View.Ask(ctx, partition, &own, func(f state.Found) bool {
		w.home, w.asked, w.digest = partition, []int32{partition}, f.Digest()
		return visit(f)
	})
	if err == nil {
		w.positions[partition] = own.Seen.Position
	}
	return err
}

// await returns when the key may have changed.
func (w *watcher) await(ctx context.Context) error {
	if len(w.asked) == 0 {
		return w.of.failed(fmt.Errorf("%w: the key is null or too long, so it never has an entry", state.ErrQuestion))
	}
	byOwner := make(map[state.Owner][]int32) // each request to another instance takes a connection
	for _, p := range w.asked {
		o, err := w.Owner(p)
		if err != nil {
			return w.of.failed(err)
		}
		byOwner[o] = append(byOwner[o], p)
	}
	var polls []func(context.Context) error
	for _, all := range byOwner {
		q := w.question
		q.Op, q.Seen, q.HasWaited, q.Others = state.OpChange, w.seen(all[0]), true, all[1:]
		polls = append(polls, func(ctx context.Context) error {
			return w.View.Ask(ctx, all[0], &q, func(state.Found) bool { return true })
		})
	}
	if err := state.First(ctx, polls); err != nil {
		return w.of.failed(err)
	}
	return nil
}
