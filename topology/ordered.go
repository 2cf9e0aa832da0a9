package topology

import "github.com/kolkstreams/kolk/internal/engine/graph"

// Ordered processes the records of all partitions in event-time order, also downstream of
// repartition topics. NewStrict turns it on. A record is then joined with the row that was valid at
// its event time, and timers fire and entries expire before later records are processed. If every
// record reaches Kafka within kolk.Config.MaxIdle of its event time, you get the same results live
// as when you reprocess the input, regardless of partition counts, downtime and crashes.
//
// Ordered merges partitions, but does not sort the records within one: see Stream.InOrder. Among
// records of the same millisecond, rows of tables come first, and then topic name and partition
// decide. Do not depend on that, because a deploy that adds or removes an input can change it.
//
// The cost is latency. A record waits up to MaxIdle for empty partitions. At each repartition topic
// it waits until no earlier record is in flight: for about one commit interval, or for as long as a
// task upstream is down. Waiting records that do not fit into memory go to scratch files, which du
// does not show. After a long restore, those can be as large as the lag of the instance's
// repartition partitions.
//
// A window or timeout is due once any partition that feeds its operator has passed that time, so a
// record that is further behind than the grace period is always late. A table that is only looked
// up on the way does not count. If all tasks run and keep up, a result that is due comes within
// 15 seconds for each operator that holds it. MaxIdle and a longer commit interval add to that.
//
// The command plan names the operators of a topology that Ordered cannot help, such as those in a
// cycle of sub-topologies. The comment of NewStrict lists the other exceptions.
//
// Ordered needs no topic or store. A deploy can add or remove it over existing state. Builds with
// and without it share no tasks, so a rolling deploy switches all tasks at once. Earlier results
// are not corrected.
func (b *Builder) Ordered() { b.isOrdered = true }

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
	if n.b.isOrdered && hasLimit && !o.stopFull && !u.closes {
		n.b.faults.add(n.id, name,
			"a full buffer sends rows early, so results would depend on the other keys of its partition",
			"leave MaxRecords and MaxBytes out, or use Suppress with StopWhenFull", o.place)
	}
}
