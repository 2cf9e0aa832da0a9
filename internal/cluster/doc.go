// Package cluster asks the brokers: for topics and their limits, for the ends of partitions, and
// for committed offsets.
//
// Each kind of request has one place:
//
//   - [List] asks for first offsets, last stable offsets and high watermarks.
//   - [Cluster.FetchCommitted] asks for the offsets of a group.
//   - [Table] creates, reads and writes a small compacted topic.
//   - [Cluster.Retry] repeats a request, with a policy of package retry.
//
// Only the packages changelog and exactlyonce, which do not import this one, have their own.
//
// Answers have errors by partition. A partition without an answer is never at offset 0, at its end,
// or without a committed offset. Say that "orders/1" has no leader: [Listing.At] gives the task of
// partition 0 its end, and the task of partition 1 an error. A caller that needs all partitions
// asks [Listing.Err].
//
// # The packages of this layer
//
//	admin      read-only access for the tools
//	control    the topic through which operators reach all instances
//	fetch      builds the fetch requests that bypass a consumer
//	markers    finds and repairs transaction markers that the brokers have lost
//	patterns   finds the topics that streams read by pattern
//	retention  which records of internal topics the brokers may delete
//	retry      the loop that repeats a failed call
//
// The public packages changelog, exactlyonce and rebalance belong to this layer too.
package cluster
