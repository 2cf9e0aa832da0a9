// Package report has what the parts of a running instance say about themselves. Package kolk makes
// Health, hooks and log lines of the reports. Package internal/instance/figures makes metrics of them.
package report

import (
	"context"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/keycheck"
	"github.com/kolkstreams/kolk/internal/notice"
)

// Observer takes reports. Its methods may be called from several goroutines.
type Observer interface {
	// Notice sets the notice of a subject. A notice without a problem ends the one before.
	Notice(notice.Notice)
	// Joining says what the instance does before its group has assigned tasks.
	Joining(reason string)
	// Assigned says whether the group has assigned tasks to the instance.
	Assigned(bool)
	// Worker is called when a worker starts. busy returns for how long the worker has been overdue
	// because of a function that does not return, and whether the worker has ended.
	Worker(index int, busy func() (since time.Duration, hasEnded bool))
	// Rebalanced is called each time the group has assigned tasks, before Assigned.
	Rebalanced(cause string)
	// TaskState is called when a task changes its state.
	TaskState(task string, worker int, to TaskState)
	// Task is called several times a second for each task that runs.
	Task(Task)
	// Replica is called at least once a second for each standby and warm-up, and at last with
	// ReplicaClosed. It must neither block nor call hooks.
	Replica(Replica)
	// Count adds to the numbers of commits and of processed records.
	Count(commits, records int64)
	// Commit is called after each commit of a worker. The error says why nothing was committed.
	Commit(worker int, took time.Duration, err error)
	// Checkpoint is called after each checkpoint of a task.
	Checkpoint(task string, rows int, took time.Duration, err error)
	// Restoring is called before a task restores stores, and done after it. The caller keeps the
	// progress up to date.
	Restoring(ctx context.Context, task string, restores []Restore) (done func())
	// Global is called before a global table is copied.
	Global(*graph.GlobalTable) *Global
}

// Restore is the restore of a store, or the copy of a partition of a global table.
type Restore struct {
	Store    string
	Progress *changelog.Progress
}

// States returns the states of the restores of a task, or of the copies of a global table.
func States(all []Restore) []changelog.State {
	progress := make([]*changelog.Progress, len(all))
	for i, r := range all {
		progress[i] = r.Progress
	}
	return changelog.States(progress)
}

// TaskState is the state of a task.
type TaskState int

// The states of a task.
const (
	TaskClosed TaskState = iota
	TaskRestoring
	TaskRunning
)

// Task is the state of a task that runs.
type Task struct {
	ID              string
	Partition       int32
	Worker          int
	Lag             int64     // offsets between what is processed and the ends of the inputs
	StreamTime      time.Time // zero before the first record
	ClosedIdle      time.Time // when the wall clock last moved stream time; zero if it has not
	Slowest         *Slow     // the partition for which stream time waits; nil if it waits for none
	Stores          []Store
	Expired         []int64          // entries, by index of Stores
	Dropped         map[string]int64 // records, by reason
	Misses          []engine.MissCount
	PartitionChecks []keycheck.PartitionCheck
	Losses          []engine.Loss
	// Records is about how many records the task has read in the last two minutes.
	Records      int64
	HotKeys      []HotKey     // the most frequent keys of these records, the first one first
	LargeEntries []LargeEntry // the largest entries written in the last ten minutes
	// HotKey and LargeEntry say that the first of these needs a look; they are zero if not. They name
	// keys, so they must not be logged.
	HotKey, LargeEntry notice.Notice
	Inputs             []Input
	Nodes              []engine.NodeStats
	Waiting            string          // why the task takes no records; empty if nothing keeps it from that
	Notices            []notice.Notice // they hold until the next report of the task
}

// HotKey is a frequent key of an input.
type HotKey struct {
	Topic string
	Key   string  // in readable form
	Share float64 // part of all records that the task reads, from 0 to 1
}

// LargeEntry is a large entry of a store.
type LargeEntry struct {
	Store string
	Key   string // in readable form
	Bytes int64  // of key and value
}

// Input is how far a task has come in one of its inputs.
type Input struct {
	Topic   string
	Records int64     // taken since the task was opened
	Lag     int64     // offsets from the next one to process to the last known end
	Time    time.Time // largest event time of the records taken; zero before the first one
}

// Store is the size of a store.
type Store struct {
	Name           string
	Entries, Bytes int64
	Pending        int64     // bytes that are committed and not on disk yet
	Expected       int64     // expected number of entries; 0 if the declaration gives none
	Since          time.Time // event time from which on the store is complete; zero if it has all records
}

// Slow is a partition that holds the stream time of a task back.
type Slow struct {
	Topic     string
	Partition int32
	Since     time.Time     // when the time of the partition last moved
	Behind    time.Duration // how far stream time is behind the latest record
}
