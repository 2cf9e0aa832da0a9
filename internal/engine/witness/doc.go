// Package witness finds proof that a node has read other state than it would have in one ordered
// log. That proof is the ground for the notice "order". Mere disorder is none.
//
// A record's place in the log is the time of its source partition, which does not travel with the
// record. But it is no earlier than the record's event time, and no later than [Lag] allows. If
// these ranges overlap for two records, their order is unknown, and they prove nothing.
//
// A task uses a [Sample] in three steps:
//
//  1. It notes the reads and writes of a few keys.
//  2. After a commit, [Sample.Suspect] looks for reads that are wrong if no source has lag.
//  3. A write that is still on its way may make such a read right. So the task waits until all
//     records that were on the broker are processed, and then calls [Sample.Judge].
//
// For example, a price changes at 1:00 and 3:00, and then an order of 2:00 reads it. That is a
// witness unless the prices are equal, or the order may have been behind one of 3:00 or later in
// its own partition.
//
// All times are in ms.
package witness
