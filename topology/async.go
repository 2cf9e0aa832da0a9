package topology

import (
	"context"
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/operator/calls"
	"github.com/kolkstreams/kolk/internal/state"
)

// Calls bounds the calls of Stream.LookUpAsync. AtOnce and Timeout must be set.
type Calls struct {
	// AtOnce is how many calls each task makes at a time. There is a task for each partition.
	AtOnce int
	// Timeout is the time for one attempt, after which its context ends. It may be longer than
	// kolk.Config.TransactionTimeout.
	Timeout time.Duration
	// Retries is how many more attempts follow an error or a timeout. The pause before the first is
	// 100 ms, and doubles up to 10 s.
	Retries int
}

// LookUpAsync replaces each value by the result of f, which may call a slow service. f runs in the
// background, for many records at a time, also of one key. So it must be safe for concurrent use,
// must not change its arguments, and should return when its context ends.
//
// Each result is sent once, with the key, time and headers of its record. The results of a key keep
// their order. If they go on to state or to a repartition topic, all results of a partition do. f
// may be called again for a record after a crash, an abort or a rebalance.
//
// Commits do not wait for calls: the records that are under way are kept in a store called name.
// The task takes no more records while it has four times calls.AtOnce of them, or 32 MiB.
//
// If the last attempt fails or f panics, the policy of OnError decides; the default is that of the
// application. A *serde.Outage is retried for as long as it takes, and uses up no retries.
//
// State downstream gets what it would get from a blocking call. So if what follows from one input
// record can reach the same state both through the look-up and beside it, each call does block its
// worker. Describe and the verb plan say so. A call that would outlast its transaction goes on,
// and its record is processed again when the result is there. If a topic gets records both
// through the look-up and beside it, the input records of each key keep their order. With
// Builder.Ordered, or if it has the rows of a table, that topic counts as state.
//
// For such a slow call, the worker aborts its transaction, and the task processes no record or
// timer until the call returns. The records that are then processed again reuse copies of their
// results. A call is repeated if its result cannot be copied. Examples are a recursive type, a type
// with an interface, function or channel, and a type with both references and a field that is
// unexported or tagged `json:"-"`. With kolk.AtLeastOnce nothing is aborted: once a call has
// blocked for 50 seconds, or calls have held up a commit that long, the call continues in the
// background. What its record sends beside the look-up then reaches the state first.
//
// Wall-clock timers run at most once while a record waits for calls that feed state, or for room in
// the look-up, because they could otherwise start new calls for ever. They keep running during an
// outage, and while hung calls fill calls.AtOnce.
//
// In the command explain, and in topologytest without DelayCalls, each call ends before the next
// record is taken. docs/services.md has more.
func (s Stream[K, V]) LookUpAsync[R any](
	name string, calls Calls, f func(context.Context, K, V) (R, error), opts ...TryOption,
) Stream[K, R] {
	if s.s == nil {
		return Stream[K, R]{}
	}
	b := s.s.at.b
	o := gather(b, opts)
	out := add[K, R](b, b.number(opLookUpAsync, o), o, s.s.at.node)
	out.node.needs(f != nil)
	options := operator.AsyncOptions{Limits: calls.limits(out.node), IsRekeyed: s.s.rekeyedBy != nil}
	rows := addWaitingStore(out.node, name, "calls", serdesAt(s.s, out.node), declareCalls)
	s.s.at.attach(out.node, func(w *wiring) engine.Receive[K, V] {
		receive, err := operator.LookUpAsync(w.task, out.run, bindWaiting[K, V](w, rows), options, f, out.receive(w))
		w.fail(err)
		return receive
	})
	return Stream[K, R]{sendingOwn(withNewValues(s.s, out))}
}

// limits reports mistakes as faults of n.
func (c Calls) limits(n *node) calls.Limits {
	if c.AtOnce < 1 {
		n.fault(fmt.Sprintf("it makes %d calls at once", c.AtOnce), "set Calls.AtOnce to 1 or more")
	}
	if c.Timeout < time.Millisecond {
		n.fault(fmt.Sprintf("its calls time out after %v", c.Timeout), "set Calls.Timeout to a millisecond or more")
	}
	if c.Retries < 0 {
		n.fault(fmt.Sprintf("its calls have %d retries", c.Retries),
			"set Calls.Retries to 0 or more; to retry without end, return a *serde.Outage")
	}
	return calls.Limits(c)
}

func declareCalls(d *state.Decl, key, value any) { d.Layout = operator.CallsLayout(key, value) }
