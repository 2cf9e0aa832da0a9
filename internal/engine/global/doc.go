// Package global answers which rows of a global table a task sees.
//
// A process has one [Table] for each global table. One goroutine applies batches of changes to it,
// while the tasks of all workers read it. Each task has [Readers], and pins the present version of
// all its tables before it takes a record. So a record sees a batch as a whole or not at all, and
// two lookups for one record never disagree.
//
// A change stays in memory, above the store, until no task has pinned an earlier version. Lookups
// take only a lock of their own task, so tasks never wait for each other.
package global
