// Package order has the state by which the tasks of an ordered topology take their records as if
// all inputs were one log. It knows no task, and operators do not know it: only the input is
// sorted. A repartition topic is a durable buffer already, so order needs no store.
//
// # The rules
//
//  1. Each record has a [Place]: the trusted time of its source partition, the source, the offset.
//     So a record with lag stays behind its predecessor. One with a wrong date holds no other back:
//     see [Lookahead]. tombstone.go has the rule for a record without a time of its own.
//  2. The place travels in a header of repartition topics: see [Stamp]. Results inherit it, and
//     those of a clock take their own time. The records of one writer keep their order, so a
//     removal cannot overtake its addition. The reader raises a place that goes back. A topic that
//     is not sorted has only the places of records that may be late: see [Lagging].
//  3. A task takes the least place of all its inputs, once a [Permit] shows that no earlier one is
//     in flight. A record never waits for a clock. It waits once, over all hops, for quiet sources.
//  4. Before a record, the clocks that its input leads go to its place. So timers and expiry come
//     first, and lateness does not depend on the other keys of a task.
//  5. A commit stores the first offset that is not done, and a [Cursor] for the records after it
//     that are.
//  6. What a table has at the first start can be loaded first: see [Source].
//  7. A record of a sorted source has its own time as its place, unless it is further behind its
//     partition than the delay: see [Source.Loosen]. It may overtake earlier records in the first
//     repartition topic, so frontiers stay that far behind such a source.
//
// # An example
//
// Two tasks write a partition of a repartition topic:
//
//	offset  writer  place
//	0       A       12:05
//	1       A       12:20
//	2       B       12:01
//	3       B       12:10
//
// A survey shows that B has committed up to 12:10 and has records left, so 12:10 is the frontier.
// The reader takes offsets 2 and 0. It commits offset 1, and the cursor "12:05, before offset 3".
// A new owner reads from offset 1, and skips offset 2.
//
// Package progress computes the frontier, and packages input and clocks apply the rules.
package order
