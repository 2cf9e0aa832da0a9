package topology

import (
	"fmt"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// NewStrict returns an empty Builder with safe defaults. maxDelay is the longest time from an event
// until its record is in Kafka: count the batching, retries and transactions of your slowest
// producer, such as a connector.
//
//	b := topology.NewStrict(2 * time.Second)
//
// If your producers keep to that delay, you get the same results live, after an outage and when
// you reprocess the input. A slower producer that can change a result fires the alert for wrong
// results, and so does the first record that is dropped as late, expired or ahead. If the operator
// has an OnDrop for that reason, the alert fires only when it drops more than 1 % of its records.
// Build refuses shapes that are known to give wrong results, and says what to write instead.
//
// The cost is latency. A join with a quiet table waits for maxDelay, and so does a read with a
// token. Final results and the unmatched records of left joins wait a minute more. Zero suits a
// service that writes all its inputs itself, with Send. But if reprocessing must give the same
// results, let maxDelay cover the time that Send takes.
//
// # Defaults
//
// Explicit settings win, including Grace(0). The command plan prints the values.
//
//   - The topology is Ordered, and kolk.Config.MaxIdle is maxDelay.
//   - kolk.Config.MaxAhead is a minute. A record that is dated further ahead of its Kafka timestamp
//     is dropped in a backlog too, if the records around it have plausible times.
//   - Windows, sessions and joins of streams have a grace period of maxDelay plus a minute.
//
// Package topologytest takes the order and the grace period, but MaxIdle and MaxAhead only from its
// options. An application can switch between New and NewStrict by a rolling deploy, and keeps its
// state.
//
// # Limits
//
// In these cases event time can make a result wrong without the alert. docs/limits.md has examples
// of the likely ones.
//
//   - A partition is out of order, and an operator depends on its order. Windows allow for that.
//     Put InOrder before a processor, a pattern or ToTable, and join tables with JoinAsOf.
//     JoinTable fires the alert only for a record that finds a newer row from another input.
//   - Compaction has removed old rows of a joined table. plan and the start name such a table.
//   - A record is slower than maxDelay, and only timers, TTLs, patterns, Deduplicate, ToTable,
//     MaxLength, the time of a distinct count, intermediate updates or functions of yours depend on
//     its order. kolk does not remember that a timer has fired or that an entry has expired.
//   - A record exceeds maxDelay by less than half a second, or a row exceeds it by less than the
//     wait of JoinTableWithin. Or a slow record reaches a session or a join of streams that has an
//     OnDrop for late or expired records.
//   - A producer's clock is ahead by less than MaxAhead.
//   - A wrong date has already passed when its record is read, and kolk cannot recognize it: the
//     Kafka timestamp is just as wrong, or none of the next hundred records has a plausible time.
//   - A tombstone has no value for TimedBy to read, so kolk guesses its time. See Topic.TimedBy.
//   - plan names the operator in a line that begins with "Order:". It cannot tell whether the
//     function of a window depends on order. If it does, and follows a punctuator or an operator
//     that holds records back, its results can differ too.
//   - Records are processed twice under at-least-once.
//   - A pause at offsets, such as that of a cut-over, does not wait for a record that is still on
//     its way to Kafka.
//   - An instance is killed before it has committed a new notice, and before the next scrape.
func NewStrict(maxDelay time.Duration) *Builder {
	b := NewUnordered()
	if maxDelay < 0 || maxDelay > longestDelay {
		b.faults.add(0, "NewStrict", fmt.Sprintf("the delay is %v", maxDelay),
			"give the longest time from an event until its record is in Kafka, from zero to a year", caller())
		maxDelay = 0 // else each window would report its grace period too
	}
	roundedUp := (maxDelay + time.Millisecond - 1).Truncate(time.Millisecond)
	b.isOrdered, b.strict = true, &graph.Strict{MaxDelay: roundedUp}
	return b
}

const longestDelay = 366 * 24 * time.Hour

// refuseMistakes reports the shapes that are known to give wrong results as faults.
func (b *Builder) refuseMistakes(g *graph.Graph) {
	for _, m := range g.Mistakes() {
		at := slices.IndexFunc(b.nodes, func(n *node) bool { return n.run == m.Node })
		b.faults.add(at, m.Node.Label(), m.Problem, m.Remedy, m.Node.Place)
	}
}
