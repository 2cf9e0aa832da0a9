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
//	replica    the local stores of a task, and their restore
//	progress   watermarks, surveys and barriers
//	upgrade    compares existing state with the topology
//	repair     which command can repair a store
//	text       keys, values and rows as JSON
//	invariants the switch for the checks in tests
//	local      runs all tasks in one goroutine
//
// # The parts of a task
//
// A [Task] keeps the order of events: open, start, take a record, commit, roll back, stop. All its
// state belongs to parts. Each is a package of its own, and knows only the parts before it:
//
//	input      which record goes next
//	current    which record is being processed, and in which node
//	global     which rows of a global table the task sees
//	carried    what goes from commit to commit in the metadata of offsets
//	drops      what becomes of a record that gives no result
//	stores     where rows are on their way from a write to the disk
//	inflight   which records wait for another service, and what waits for them
//	clocks     how far event time has come, and what is due
//	readers    what the bytes of a record mean, and whether it reaches the operators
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
//   - All that a task must do without a further record is a [clocks.Item].
//   - All that an operator has yet to send is in its hold: see [clocks.Operators.Hold].
//   - [Task.Wait] is the only answer to why a task does not go on. Drivers test no feature.
//   - Between two steps, a task takes no record and moves no clock.
//   - Stores and offset metadata say all that is left to do. So Rollback and a new owner build new
//     operators, and go on alike.
//   - If an operator fails, it panics, and the method of Task that the driver has called returns
//     the error. So the functions in between return no errors: see package current.
//
// In kolk's own tests, each task checks four more, and panics with its [clocks.ClockTable] if one
// fails:
//
//   - No clock goes back, except in Rollback.
//   - If no flag says that limits are stale, computing them again changes none.
//   - If Process has done nothing, Wait gives a reason.
//   - After Rollback, the clocks are those that a new owner reads from the last commit.
package engine
