// Package input decides which record a task takes next. [Queues] has the fetched records of each
// input, their offsets and places, and all reasons for which a record waits. It knows no task,
// operator, store or clock: times come as arguments, and it calls nobody back.
//
// # The way of a record
//
//	Add                 appends a fetch to the queue of an input
//	Undecoded, SetTime  the task decodes the head of each queue, and says what its time is
//	Choose              returns the input whose head goes next; if there is none, Wait says why
//	Take, Pop           come before and after the operators get it; a dropped head is only popped
//	Save                adds what a new owner needs to the metadata of an offset; Start reads it
//	Committed           after the transaction was committed; or
//	Rollback            after it was aborted
//
// The head of a sorted input has its place from its stamp, and is decoded only after Choose.
// Question and Answer bring the surveys that records wait for.
//
// # Invariants
//
//   - From one commit to the next, each record is popped once, also across rollbacks and owners.
//   - Unless a record is late or MaxIdle is negative, the order does not depend on the fetches.
//   - Wait and Choose go by the same rules, so Wait is never out of date.
//   - No record at or past the limit of a pause is in a queue.
//
// # Files
//
//	queues.go, sorted.go, commit.go   records and offsets; what a commit stores
//	choose.go                         which head is first
//	place.go, behind.go               the time and the place of a record
//	tombstone.go                      those of a tombstone without ordering, by the other inputs
//	wait.go, ends.go, permits.go      how long it waits for empty inputs, and for records in flight
//	maxidle.go, arrivals.go           when that wait ends with ordering
//	rows.go, ahead.go                 how long for the rows of a table, and for slower tasks
//	promise.go, quiet.go, disorder.go what its turn says of other inputs; idle ones; late records
//	deadlines.go                      which late records can have changed a result
//	halt.go                           where a pause stops
//
// Where sources meet in a clock without a limit, a record waits until a fresh end offset confirms
// that the other partition is empty. Timers, patterns and lateness then see the same order as in a
// backlog and in tests. That costs a request, and a partition without a leader stops the task,
// unless MaxIdle is -1.
package input
