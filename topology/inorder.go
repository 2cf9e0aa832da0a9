package topology

import (
	"fmt"
	"time"
)

// InOrder sorts the records of a stream by event time. Build sorts the records that reach Kafka
// within the delay by itself. Use InOrder for those that can take longer, such as the uploads of a
// device that was offline, before operators that depend on order: ToTable, Sequence, Deduplicate,
// keyed timers, and some functions of Reduce and Aggregate.
//
// Each record waits until stream time is wait past its event time. Set wait to the time by which
// records may be out of order within their own partition, or to zero. A record that is later than
// that is sent at once, and fires the alert for wrong results if it reaches an output or changes a
// result. Records with a null key do not wait. Records with a null value do. In an import, the
// result of a tombstone under TimedBy waits at its place among the rows, and keeps its timestamp.
// Downstream of a repartition topic, results wait for the slowest partition before the topic.
// Windows downstream wait for the records, and need no grace period for that.
//
// If no later records come, a record goes on once it has been held for wait by the wall clock, or
// for the builder's delay if that is longer, and the input is read to its end. A restart begins
// that time anew. With NewUnordered, and behind another InOrder, the last records need
// kolk.Config.CloseIdle.
//
//	payments.
//		SelectKey(func(_ string, p Payment) string { return p.Account }).
//		InOrder("payments-in-order", time.Minute).
//		ToTable("last-payment", store.FiniteKeys(100_000))
//
// The records that wait are kept in a store called name. A stream whose keys were changed goes
// through a repartition topic of the same name.
//
// A table does not wait for these records, so join it before InOrder, or use JoinAsOf. A deploy
// that removes InOrder is refused while records wait in it.
func (s Stream[K, V]) InOrder(name string, wait time.Duration, opts ...NodeOption) Stream[K, V] {
	return streamOf[K, V](flowOf(s.s).inOrder(name, wait, opts))
}

func (f *flow) inOrder(name string, wait time.Duration, opts []NodeOption) *flow {
	if f == nil {
		return nil
	}
	o := f.at.b.gather(opts)
	nodeName := f.at.b.number(opInOrder, o)
	if f.rekeyedBy != nil {
		f = f.repartition(name, nil, nil, settings{place: o.place}, nil)
	}
	out := f.addNode(nodeName, o)
	if wait < 0 {
		out.node.fault(fmt.Sprintf("records wait for %v", wait), "give zero or more")
	}
	hold := f.delayBefore(out.node, waitOption{name: name, d: wait, place: o.place}, true)
	f.at.attach(out.node, func(w *wiring) any { return hold(w, out.receive(w)) })
	return f.behind(out)
}
