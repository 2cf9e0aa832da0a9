package processor

import (
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/collection"
	"github.com/kolkstreams/kolk/store"
)

// Timers opens a store of timers whose handle was passed to Stream.Process, and calls f for each
// timer when the clock reaches its time. Call it in Init, once for a handle. Otherwise the task
// ends with an error.
//
// These timers are state: they survive aborts, crashes and moves, and fire in the transaction that
// deletes them. They fire in the order of their times. With StreamTime, a timer fires before the
// record that moves stream time to it or past it. Downstream of a repartition topic, that needs
// topology.Builder.Ordered. Without it, or downstream of an operator other than InOrder that holds
// records back, later records may come first. Windows downstream wait for such a timer. With
// WallTime, timers wait after a start or pause until the backlog is processed.
//
// If f fails, the policy of the processor decides, and Skip drops the timer.
func (c *base) Timers[K comparable](
	h store.TimersHandle[K], clock Clock, f func(key K, name string, at time.Time) error,
) *store.Timers[K] {
	t := c.connected(h.Name())
	timers, ok := t.Opened(h).(*store.Timers[K])
	if !ok {
		c.failTypes(h.Name())
	}
	keyOf := state.Typed(t.Store(h)).(func([]byte) K)
	c.schedule(h.Name(), clock, func(key, name []byte, at int64) error { return f(keyOf(key), string(name), instant(at)) })
	return timers
}

// schedule lets the task fire the timers of a store.
func (c *base) schedule(name string, clock Clock, f func(key, name []byte, at int64) error) {
	t, n := engine.TaskOf(&c.contextNode), engine.NodeOf(&c.contextNode)
	timers := t.StoreNamed(name).(*collection.Timers)
	kind := engine.KeyedTimers
	if clock == WallTime {
		kind = engine.KeyedWallTimers
	}
	all := timers.Waiting(clock != WallTime) // two versions read different wall clocks
	switch {
	case !t.IsInitializing():
		t.Fatal(fmt.Errorf("processor %q opens the timers %q outside of Init, so they would not fire after a restart: "+
			"open them in Init", n.Label(), name))
	case !t.AddKeyedTimers(n, kind, name, &timers.Due, func() error { return timers.Fire(f) }, all):
		t.Fatal(fmt.Errorf("processor %q opens the timers %q, which are open already: declare a store for each "+
			"function", n.Label(), name))
	}
	if kind == engine.KeyedTimers {
		timers.OnPut = t.AwaitTimers(timers.Latest)
	}
	timers.Start()
}
