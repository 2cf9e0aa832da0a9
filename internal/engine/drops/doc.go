// Package drops answers what becomes of a record that gives no result, and counts such records.
//
// There are three ways for that:
//
//   - An operator cannot use the record, for example because its window has closed. That is a drop.
//     The operator keeps a [Counter] for each reason, and calls [Counter.Drop].
//   - A join finds no match. That is a miss, which [Misses.Miss] counts. An inner join also drops
//     the record, and a left join sends it on.
//   - User code or a serde fails for the record. [Counters.Fail] then applies the node's policy.
//
// A policy skips the record, sends it to a dead letter topic, or stops the task. A failure budget
// stops the task once too many records were skipped.
//
// The counts for metrics start at zero when a task is opened, and include aborted transactions.
// The totals in [Counters.Remarks] are committed with the offsets, and have each record once.
//
// The package also has the other tallies of records: how many each [Node] takes in, which gives the
// share of its drops, the topics that records have chosen, and the processors that have made
// records for keys of other tasks.
package drops
