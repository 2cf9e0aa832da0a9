// Package current answers what a task is working on right now: which record, and in which node.
//
// A task processes one record at a time, on one goroutine. [Record] has that record's properties
// as a [Rec], which operators pass to each other beside the typed key and value. It also knows the
// node whose code runs. From these two it names the place of an error, tells other goroutines
// where a task hangs, and measures how long each node works.
//
// # Failures
//
// The functions between a task and its operators return no errors, because that would cost time for
// each record. They panic instead, and the method of the task that the driver has called recovers:
//
//   - [Fatal] ends the task's work, whatever the policy for failed records is.
//   - [Throw], like any panic of user code, fails only the record. A policy may then skip it.
//
// [Record.Recovered] turns either into the error that the driver gets.
package current
