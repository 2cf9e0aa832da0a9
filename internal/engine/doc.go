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
//	text       keys, values and rows as JSON
//	local      runs all tasks in one goroutine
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
//   - If an operator fails, it panics with an unexported type, and the method of Task that the
//     driver has called returns the error. So the functions in between return no errors.
package engine
