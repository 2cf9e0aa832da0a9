// Package engine runs tasks. A task takes raw records in order of event time and calls typed
// operators. It keeps the operators' stores, clocks and timers. At a commit, it says what must go
// to the changelogs, and which offsets the commit must contain.
//
// The package has no Kafka client and starts no goroutine. Package worker drives it against a
// broker, and package local without one. Beside it in this layer are:
//
//	graph      the built topology, and what its operators declare
//	meta       what a task stores beside rows: the metadata of offsets and checkpoints
//	keycheck   samples of keys, for notices
//	witness    proof that order has changed a read, for a notice
//	replica    the local stores of a task, and their restore
//	progress   watermarks, surveys and barriers
//	upgrade    compares existing state with the topology
//	repair     which command can repair a store
//	text       keys, values and rows as JSON
//	errortypes the errors of package current, under the names that users see
//	invariants the switch for the checks in tests
//	local      runs all tasks in one goroutine
//
// # The parts of a task
//
// A [Task] keeps the order of events: open, start, take a record, commit, roll back, stop. It also
// has the clocks. All other state belongs to a part, which is a package of its own and knows only
// the parts before it:
//
//	input      which record goes next
//	current    which record is being processed, and in which node
//	global     which rows of a global table the task sees
//	carried    what goes from commit to commit in the metadata of offsets
//	drops      what becomes of a record that gives no result
//	stores     where rows are on their way from a write to the disk
//	inflight   which records wait for another service, and what waits for them
//
// Operators and drivers reach a part directly, as in t.Drops(). Each part knows whether it has
// uncommitted changes, and Committed and Rollback call each of them once.
//
// # Two faces
//
// Operators see a task as a [Context]. Drivers see it as a [Task], and call its methods in this
// order, on one goroutine:
//
//	Open                     opens the stores and builds the operators
//	Restore                  applies changelog records to the stores
//	Start, Begin             set where each input goes on, and the clocks; call Init
//	Add, Process             take records, and process them one at a time; results go to Env.Output
//	Inputs                   has the offsets and sizes of the queues
//	Wait                     says why Process would do nothing, and until when
//	Needs, Question, Answer  get the surveys by which clocks move without a record
//	Punctuate                fires the timers that follow the wall clock
//	Prepare, Flush           before a commit: take the last results and the dirty entries
//	Offsets                  returns the offsets for the transaction, with their metadata
//	Committed                after the transaction was committed; or
//	Rollback                 after it was aborted: the task returns to the last commit
//	Freeze, Applied          begin and end a checkpoint; any goroutine may apply it in between
//	Close                    closes the operators; a last checkpoint may follow
//	Release                  gives the memory of the stores back
//
// # Invariants
//
//   - All that a task must do without a further record is an [Item] of its agenda.
//   - All that an operator has yet to send is in its hold: see [Context.Hold].
//   - [Task.Wait] is the only answer to why a task does not go on. Drivers test no feature.
//   - Between two steps, a task takes no record and moves no clock.
//   - Stores and offset metadata say all that is left to do. So Rollback and a new owner build new
//     operators, and go on alike.
//   - If an operator fails, it panics, and the method of Task that the driver has called returns
//     the error. So the functions in between return no errors: see package current.
//
// In kolk's own tests, each task checks four more, and panics with its [ClockTable] if one fails:
//
//   - No clock goes back, except in Rollback.
//   - If no flag says that limits are stale, computing them again changes none.
//   - If Process has done nothing, Wait gives a reason.
//   - After Rollback, the clocks are those that a new owner reads from the last commit.
//
// # Event time, step by step
//
// Two tasks read the partitions of "orders", and write the repartition topic "r". We follow a task
// that reads "r", without Ordered. Its operator "hold" sends each record once its clock is 30 ms
// past the record's time.
//
//	orders/0 ─┐
//	          ├─▶ r ─▶ hold ─▶ out
//	orders/1 ─┘
//
// Each row of the tables is a gate: the limit of one clock, with what surveys have said about it.
// Gates outlive the operators. The first one has no clock, only the watermark of the input.
//
// Step 1, a backlog. A record of 500 comes from orders/0, and then one of 100 from orders/1. A
// survey shows that orders/1 is committed up to 100, and has more records. So the clock stops at
// 100, although it has received 500. The hold, 100, would limit any clock downstream.
//
//	clock                    time  received  limit  cause     hold  due
//	input/app-r-repartition  -     -         100    orders/1  -     -
//	hold:time                100   500       100    orders/1  100   130
//
// The task asks for the next survey at once, since a later limit would make a result due. With
// nothing due, it hurries only if the limit is further behind than the slack: a quarter of the
// shortest retention or TTL. Beyond that, stores would grow much larger than they need to be.
//
// Step 2, an idle partition. orders/1 ends with a record of 110. A partition at its end takes the
// newest time of the clock's lenders: the sources, and the processors that choose times, whose
// records reach the clock. That is the 500 of orders/0. The clock goes to 130 and sends the record
// of 100, to 140 and sends that of 110, and then to 500. No partition upstream holds it back now.
//
//	clock                    time  received  limit  cause                hold  due
//	input/app-r-repartition  -     -         500    app-r-repartition/0  -     -
//	hold:time                500   500       500    app-r-repartition/0  500   530
//
// A partition lends only its trusted time, which the type trust keeps. That leaves out a time of
// the future unless a record was sent on with it, and the timestamp of a tombstone under TimedBy.
//
// Step 3, a restart. orders/0 has advanced to 900 with keys of other tasks, which does not move
// this clock. A new owner reads the clock from the metadata of the committed offset, and starts
// with the committed watermark as its limit. That metadata also has marks: named numbers such as
// the holds that other tasks need, and the clocks of timers. See meta.Marks.
//
//	clock                    time  received  limit  cause                hold  due
//	input/app-r-repartition  -     -         500    app-r-repartition/0  -     -
//	hold:time                500   500       500    app-r-repartition/0  500   530
//
// Step 4, a nudge. No record has moved the clock for 10 seconds, and a survey gives the watermark
// 900. The clock goes to its next due time, and sends the record of 500. It goes no further, so
// that few records become late.
//
//	clock                    time  received  limit  cause                hold  due
//	input/app-r-repartition  -     -         900    app-r-repartition/0  -     -
//	hold:time                530   530       900    app-r-repartition/0  -     -
//
// A nudge also stops at the ceiling, which applies where the watermark says too little about the
// clock's next records: they have come with lag, a processor sets their times back, or the sources
// are in the future.
//
// Had orders/0 stayed at 500, only Env.CloseIdle would send that record. It adds the idle time to
// the lenders' time, or to the anchor if that is later: the time that idle time had reached before
// a restart. This anchor is unrelated to the anchor topic of a pattern.
package engine
