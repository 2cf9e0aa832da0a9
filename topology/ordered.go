package topology

import "github.com/kolkstreams/kolk/internal/engine/graph"

// Ordered gives the topology the results of one log in event-time order, whatever the partitions,
// downtime and crashes. A record is then joined with the row of its time, and timers and expiry
// come before later records, also downstream of repartition topics. Live results equal those of
// history if each record reaches Kafka within kolk.Config.MaxIdle of its time.
// docs/event-time.md#where-results-can-differ has the exceptions.
//
// The price is that a record waits up to MaxIdle for empty partitions, and at each repartition
// topic until no earlier one is in flight: about one commit interval, or as long as a task upstream
// is down. A record that lags by more than the grace is late once the log has closed its window.
//
// Ordered needs no topic or store. A deploy can add or remove it over existing state.
func (b *Builder) Ordered() { b.isOrdered = true }

// LoadFirst makes a table of the topic take the rows that are there at the application's first
// start before any record of a stream, whatever their times. Later rows come in the order of time.
// Use it if the table was filled after the events that are joined with it:
//
//	customers := b.Table("customers", topic.LoadFirst(), store.FiniteKeys(100_000))
//
// Old events then find the latest of these rows, and not the row of their time. Builder.Ordered
// does this by itself if only the stream has TimedBy. Sinks and global tables ignore LoadFirst.
//
//go:noinline
func (t Topic[K, V]) LoadFirst() Topic[K, V] {
	t.spec = specOf[K, V](t.spec)
	t.spec.load = graph.LoadsAll
	return t
}

// checkBufferLimit refuses a buffer that sends rows early in an Ordered topology.
func (n *node) checkBufferLimit(name string, u until, o settings) {
	hasLimit := o.maxRecords > 0 || o.maxBytes > 0
	if n.b.isOrdered && hasLimit && !o.stopFull && !u.closes {
		n.b.faults.add(n.id, name,
			"a full buffer sends rows early, so results would depend on the partitions despite Ordered",
			"leave MaxRecords and MaxBytes out, or use Suppress with StopWhenFull", o.place)
	}
}
