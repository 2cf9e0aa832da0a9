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
// must not change its arguments, and should return when its context ends. A call that ignores its
// context fails soon after calls.Timeout, but counts against calls.AtOnce until it returns.
//
// Each result is sent once, with the key, time and headers of its record. The results of a key keep
// their order. A crash, an abort or a rebalance cancels the calls in flight, and f is then called
// again for their records.
//
// Commits do not wait for calls. The records in flight are kept in a store called name, so they
// need serdes, and a key may have at most 63,968 bytes. A pause and a savepoint wait a few seconds
// for calls, and leave the remaining records in that store. The task takes no more records while it
// has four times calls.AtOnce of them, or 32 MiB.
//
// If the last attempt fails or f panics, the policy of OnError decides; the default is that of the
// application. A *serde.Outage is retried for as long as it takes, and uses up no retries.
//
// In the command explain, and in topologytest without DelayCalls, each call ends before the next
// record is taken. Retries then have no backoff, and an outage that outlasts them ends the run.
//
// # State downstream
//
// Stores, processors and repartition topics downstream get what they would get from blocking calls.
// So all results of a partition then keep their order, and one slow call holds up the later
// results, windows, timers and TTLs. The task also waits for its calls before anything else reaches
// that state, such as an update of a joined table. If that happens often, put Repartition right
// after the lookup.
//
// If one input record can reach the same state both through the lookup and around it, each call
// blocks its worker. Describe and the command plan say so. An output topic counts as state unless
// the builder is NewUnordered and the topic has no rows of a table. In other output topics, only
// the input records of each key keep their order.
//
// A blocking call that reports an outage, or takes about half of kolk.Config.TransactionTimeout,
// aborts the transaction. The task waits for the call, and then processes its records again with
// copies of their results. The call is repeated if its result cannot be copied: a recursive type, a
// type with an interface, function or channel, or a type with both references and a field that is
// unexported or tagged `json:"-"`.
//
// kolk stops waiting for a slow blocking call if the aborts keep recurring, for example because the
// record has a random value each time, or because one commit has many slow calls. With
// kolk.AtLeastOnce nothing is aborted, and it stops waiting after 50 seconds. What the record sends
// around the lookup then reaches the state first, and the notice "calls" reports that.
//
// Wall-clock timers run at most once while a record waits for calls that feed state, or for room in
// the lookup, because they could otherwise start new calls forever. They keep running during an
// outage, and while hung calls fill calls.AtOnce.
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
