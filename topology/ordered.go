package topology

import "github.com/kolkstreams/kolk/internal/engine/graph"

// LoadFirst makes a table of the topic take the rows that are there at the application's first
// start before any record of a stream, whatever their times. Later rows come in the order of time.
// Use it if the table was filled after the events that are joined with it:
//
//	customers := b.Table("customers", topic.LoadFirst(), store.FiniteKeys(100_000))
//
// Old events then find the latest of these rows, and not the row that was valid at their event
// time. That happens again after each reset. An application that has already run needs a reset for
// LoadFirst to take effect. Partitions that you add later are read in event-time order. Sinks and
// global tables ignore LoadFirst.
//
// If only the stream has TimedBy, Build refuses the join unless you write LoadFirst. The snapshot
// with which a Debezium topic begins is loaded first without it, unless the table is versioned.
// NewUnordered does neither.
//
//go:noinline
func (t Topic[K, V]) LoadFirst() Topic[K, V] {
	t.spec = specOf[K, V](t.spec)
	t.spec.load = graph.LoadsAll
	return t
}

// checkBufferLimit refuses a buffer that sends rows early, except with NewUnordered.
func (n *node) checkBufferLimit(name string, u until, o settings) {
	hasLimit := o.maxRecords > 0 || o.maxBytes > 0
	if n.b.strict != nil && hasLimit && !o.stopFull && !u.closes {
		n.b.faults.add(n.id, name,
			"a full buffer sends rows early, so results would depend on the other keys of its partition",
			"leave MaxRecords and MaxBytes out, or use Suppress with StopWhenFull", o.place)
	}
}
