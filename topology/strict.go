package topology

import (
	"fmt"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator"
)

// NewStrict returns an empty Builder with safe defaults. maxDelay is the longest time from an event
// until its record is in Kafka: count the batching, retries and transactions of your slowest
// producer, such as a connector.
//
//	b := topology.NewStrict(2 * time.Second)
//
// If you say when your events happened, with Topic.TimedBy, and they reach Kafka within that delay,
// you get the results of those events in time order: live, after an outage and when you reprocess
// the input. Without an event time of its own, a partition is taken in Kafka's order.
//
// A slower record that has changed a result fires the alert for wrong results, and so does the
// first record that is dropped as late, expired or ahead, or whose missing time an operator needs.
// If the operator has an OnDrop for that reason, the alert fires only when it drops more than 1 %
// of its records. Build refuses shapes that are known to give wrong results, and says what to write
// instead.
//
// # Cost
//
// Build sorts each timed input whose order matters, if need be through the topic
// `<topic>-sorted-repartition`. Its records wait for maxDelay, and so do a join with a quiet table
// and a read with a token. The command plan names each wait. Most counts do not wait, and AnyOrder
// and Topic.InLogOrder opt out. Final results and the unmatched records of left joins wait a minute
// more. Zero sorts no input, and suits a service that writes all its inputs itself, with Send. But
// if reprocessing must give the same results, let maxDelay cover the time that Send takes.
//
// At a sorted topic, a record also waits until no earlier one is in flight: for about one commit
// interval, or for as long as a task upstream is down. Waiting records that do not fit into memory
// go to scratch files, which du does not show. After a long restore, those can be as large as the
// lag of the instance's repartition partitions.
//
// A window or timeout is due once any partition that feeds its operator has passed that time, so a
// record that is further behind than the grace period is late. It may still count while the window
// waits for maxDelay, for held records, or for a topic that the topology writes and reads. A table
// that is only looked up on the way makes nothing due. If all tasks run and keep up, a result that
// is due comes within 15 seconds for each operator that holds it. maxDelay and a longer commit
// interval add to that.
//
// Among records of the same millisecond, rows of tables come first, and then topic name and
// partition decide. Do not depend on that, because a deploy that adds or removes an input can
// change it.
//
// # Defaults
//
// Explicit settings win, including Grace(0). The command plan prints the values.
//
//   - kolk.Config.MaxIdle is maxDelay.
//   - kolk.Config.MaxAhead is a minute. A date that is further ahead of its Kafka timestamp is
//     recognized in a backlog too, if an earlier record with a plausible time follows it.
//   - Windows, sessions and joins of streams have a grace period of maxDelay plus a minute.
//
// Package topologytest takes the order and the grace period, but MaxAhead only from its options.
//
// # Limits
//
// In these cases event time can make a result wrong without the alert. docs/limits.md has examples
// of the likely ones.
//
//   - A record exceeds maxDelay by less than half a second, or is less than that out of order in a
//     topic that is not sorted.
//   - A record is further out of order, but kolk has forgotten what it missed: a delete, an expiry,
//     a timer, or a record that left no state. A task remembers those for about 2,000 recent keys
//     of each store, and not over a restart.
//   - Such a record matters only to a periodic timer, to a processor's ranges, fields or stores of
//     windows, to MaxLength, to the time of a distinct count, or to intermediate updates. Or it
//     reaches its operator by way of an asynchronous call, or through a repartition topic behind an
//     operator that holds records back. Or it reaches a session or a join of streams that has an
//     OnDrop for late or expired records.
//   - AnyOrder or HotKeys is declared for a function that depends on order.
//   - The last row of a key in the log of a Table wins, even if it is older than the one before.
//   - A producer's clock is ahead by less than MaxAhead.
//   - A wrong date has already passed when its record is read, and kolk cannot recognize it: the
//     Kafka timestamp is just as wrong, the partition got no record until that date, or none of the
//     next hundred records has a plausible time.
//   - A tombstone has no value for TimedBy to read, so its time is an estimate. See Topic.TimedBy.
//   - plan names the operator in a line that begins with "Order:". It cannot tell whether the
//     function of a window depends on order. If it does, and follows an operator that holds records
//     back, its results can differ too. So can any state behind a punctuator.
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
	b.strict = &graph.Strict{MaxDelay: roundedUp}
	return b
}

const longestDelay = 366 * 24 * time.Hour

// mistake reports a shape that gives wrong results, unless the user says that it is meant.
// NewUnordered accepts what Kafka Streams accepts, so there it is only a notice. part is what the
// notice is about, such as "keys".
func (n *node) mistake(part, problem, remedy string) {
	if n.b.strict != nil {
		n.fault(problem, remedy)
		return
	}
	n.b.notices = append(n.b.notices, operator.Mistake(n.run, part, problem, remedy))
}

// refuseMistakes reports the shapes that are known to give wrong results as faults.
func (b *Builder) refuseMistakes(g *graph.Graph) {
	for _, m := range g.Mistakes() {
		at := slices.IndexFunc(b.nodes, func(n *node) bool { return n.run == m.Node })
		b.faults.add(at, m.Node.Label(), m.Problem, m.Remedy, m.Node.Place)
	}
}
