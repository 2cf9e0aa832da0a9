package processor

import (
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/collection"
	"github.com/kolkstreams/kolk/store"
)

// Timers opens a store of keyed timers whose handle was passed to Stream.Process, and calls f for
// each timer when the clock reaches its time. Call it in Init, once for a handle. Otherwise the
// task ends with an error.
//
// Keyed timers are state, so they survive aborts, crashes, rebalances and savepoints. They fire
// between records, in the order of their times, and each fires exactly once. Only with
// kolk.AtLeastOnce can a timer fire again after a crash. If f fails, the error policy of the
// processor decides. Skip and DeadLetter both drop the timer, without a dead letter.
//
// With StreamTime, a timer fires before the record that moves stream time to it or past it,
// whatever that record's key. Windows downstream wait for the timer, so a record that it sends with
// its own time is not late. Keep these cases in mind:
//
//   - A later record can come first, and move or cancel a timer that was due. That happens
//     downstream of an operator other than InOrder that holds records back, and downstream of a
//     repartition topic with topology.NewUnordered. There, call Get to find an overdue timer before
//     you replace it.
//   - f sees the entries that had not expired at the timer's time. But kolk.Config.CloseIdle can
//     move time further, so give a TTL some margin.
//   - A timer that sets itself again fires once for each period of a gap in the input.
//
// With WallTime, a timer fires when the system clock reaches it. After a start or a pause it fires
// late, because it waits until the backlog is processed, in which a record may cancel it. That
// includes the backlog of tasks upstream, even if they are down. A kolk.Config.MaxIdle of -1 turns
// this wait off, but can lose results. The command run --until-end does not wait for these timers,
// so they fire in the next run.
func (c *base) Timers[K comparable](
	h store.TimersHandle[K], clock Clock, f func(key K, name string, at time.Time) error,
) *store.Timers[K] {
	t := c.connected(h.Name())
	timers, ok := t.Opened(h).(*store.Timers[K])
	if !ok {
		c.failTypes(h.Name())
	}
	keyOf := state.Typed(t.Stores().Of(h)).(func([]byte) K)
	c.schedule(h.Name(), clock, func(key, name []byte, at int64) error { return f(keyOf(key), string(name), instant(at)) })
	return timers
}

// schedule lets the task fire the timers of a store.
func (c *base) schedule(name string, clock Clock, f func(key, name []byte, at int64) error) {
	t, n := engine.TaskOf(&c.contextNode), engine.NodeOf(&c.contextNode)
	timers := t.Stores().Named(name).(*collection.Timers)
	kind := clocks.KeyedTimers
	if clock == WallTime {
		kind = clocks.KeyedWallTimers
	}
	all := timers.Waiting(clock != WallTime) // two versions read different wall clocks
	switch {
	case !t.Current().IsInitializing():
		current.Fatal(fmt.Errorf("processor %q opens the timers %q outside of Init, so they would not fire after a restart: "+
			"open them in Init", n.Label(), name))
	case !t.Clocks().AddKeyedTimers(n, kind, name, &timers.Due, func() error { return timers.Fire(f) }, all):
		current.Fatal(fmt.Errorf("processor %q opens the timers %q, which are open already: declare a store for each "+
			"function", n.Label(), name))
	}
	if kind == clocks.KeyedTimers {
		timers.OnPut = t.Clocks().AwaitTimers(timers.Latest)
	}
	timers.Start()
}
