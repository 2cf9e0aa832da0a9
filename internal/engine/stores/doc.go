// Package stores answers where the rows of a task are on their way from a write to the disk.
//
// A [Set] has the open stores of one task, by slot. A write passes these steps:
//
//	dirty      an operator has written the entry, in the open transaction
//	Flush      hands it to the changelog; Rollback takes it back
//	Committed  it is pending: committed, but only in memory
//	Freeze     a checkpoint takes it, and any goroutine may write that to the backend
//	Applied    the store reads it from the backend
//
// A restore enters at the third step, or goes straight to the backend with a bulk loader.
//
// [Expiry] says which entries of a store count as expired. The package does not know the task's
// clocks: it only gets pointers to their times. [Edits] changes rows from outside, for the commands
// that correct and erase state.
//
// A store panics when its backend fails or user code does. The task recovers, as for a record.
package stores
