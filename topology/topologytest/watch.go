package topologytest

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/kolkstreams/kolk/internal/state"
)

// turns lets watchers read on their own goroutines, between the calls of the test.
type turns struct {
	mu       sync.Mutex
	isInCall atomic.Bool // the test has mu; its calls nest
	changed  state.Signal
	isClosed bool
}

func (t *turns) enter() (leave func()) {
	if t.isInCall.Load() {
		return func() {}
	}
	t.mu.Lock()
	t.isInCall.Store(true)
	return func() {
		t.isInCall.Store(false)
		t.mu.Unlock()
	}
}

// change is enter for a call that may commit.
func (t *turns) change() (leave func()) {
	defer t.changed.Raise() // watchers then wait for mu
	return t.enter()
}

// enter begins a call of a reader.
func (v view) enter() (leave func()) {
	if !v.isWatch {
		return v.d.enter()
	}
	v.d.mu.Lock()
	return v.d.mu.Unlock
}

// BeginWatch implements state.Watchable.
func (v view) BeginWatch() (state.View, func(), error) {
	v.isWatch = true
	v.d.deferred.watchers.Add(1)
	return v, func() { v.d.deferred.watchers.Add(-1) }, nil
}

func (v view) awaitChange(ctx context.Context, partition int32, q *state.Question) error {
	return state.AwaitChange(ctx, *q, &v.d.changed, func(q *state.Question, visit func(state.Found) bool) error {
		return v.Ask(ctx, partition, q, visit)
	})
}
