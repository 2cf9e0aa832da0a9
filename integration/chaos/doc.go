// Package chaos runs a job in several processes while faults happen to the processes and to the
// brokers. They are killed at random moments, frozen and thawed, drained, and added. Files are
// damaged, functions become slow, and partitions lose their leader. New records come all the time.
// In the end the package compares the results with a batch computation over the same records.
//
//	go run ./cmd/chaos -faults 20 -seed 1                        # all jobs, both guarantees, on one real broker
//	go run ./cmd/chaos -job count -guarantee exactly_once -nodes 3
//	go run ./cmd/chaos -fake                                     # on the in-process broker
//	go run ./cmd/chaos -backlog                                  # see Backlog
//
// The instances have too little memory for their rows, some less than others. So they read many
// rows from disk, and write checkpoints early. If the faults include copies that break off, new
// replicas copy their stores from peers.
//
// Jobs that count must update every row to 1, 2, ... n under exactly-once. Each number must come
// once, and in this order, in the committed output. The changelog must end at n and never go back.
// Under at-least-once a count may be too large, but only by the records that were processed again.
// Each process counts the records that it processes in a mapped file, which survives a kill.
//
// The tables of the job "foreign" are replaced and deleted all the time. Their last rows must be
// right under both guarantees. Under exactly-once no row may go back to an older version. The job
// "pairs" joins two streams. Each of its results must come as often as in the batch. Rule describes
// these checks. The job "waits" counts words that wait for a row of a table, and then for a
// service. The job "baskets" has a map, a list and timers, and the operators that rank, combine and
// slice. The job "ranks" has a distinct count, a top-N, and a minimum of its slots.
//
// The job "ordered" has a join with changing prices and timers that records cancel, each behind a
// repartition topic. Its results must be those of one log. Under at-least-once, it must only lose
// no record. "unordered" is the same job with NewUnordered, and shows that the check can fail.
// In "disorder", sales overtake each other within their partitions, so kolk must sort them.
//
// After the faults, two more checks look at the stores. First, the processes that have survived
// update every row once more. Then they are stopped, and a new process restores all state and
// updates every row again. If any store has a wrong row, the output shows it.
package chaos
