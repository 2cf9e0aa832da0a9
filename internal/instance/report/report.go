// Package report has what the parts of a running instance say about themselves.
//
// The parts report to one Status. The Status alone keeps the tasks, restores, replicas, global
// tables and notices of the instance, and derives its state and its readiness. It also writes log
// lines and calls hooks, never with its lock. All that shows an instance is a function of a
// Snapshot: kolk.Health, the metrics and probes of package figures, and the report for the page.
package report

import (
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/keycheck"
	"github.com/kolkstreams/kolk/internal/notice"
)

// TaskState is the state of a task.
type TaskState int

// The states of a task.
const (
	TaskClosed TaskState = iota
	TaskRestoring
	TaskRunning
)

// String returns the name of the state in lower case.
func (s TaskState) String() string { return [...]string{"closed", "restoring", "running"}[s] }

// Task is the state of a task that runs.
type Task struct {
	ID              string
	Partition       int32
	Worker          int
	Lag             int64     // offsets between what is processed and the ends of the inputs
	StreamTime      time.Time // zero before the first record
	ClosedIdle      time.Time // when the wall clock last moved stream time; zero if it has not
	Slowest         *Slow     // the partition for which stream time waits; nil if it waits for none
	Held            []Held    // the earliest first
	Stores          []Store
	Expired         []int64          // entries, by index of Stores
	Dropped         map[string]int64 // records, by reason
	Misses          []drops.MissCount
	PartitionChecks []keycheck.PartitionCheck
	Losses          []drops.Loss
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

	Busy time.Duration // how long workers have worked for the task since it was opened

	WaitsFor engine.Reason // at this moment; Waiting has only waits that last
	Awaited  string        // the partition whose task it waits for at this moment, as in "orders/3"

	Pending []clocks.Pending  // what waits for event time; empty while the task has lag
	Clocks  clocks.ClockTable // only if invariants.Enabled is set

	LargeKeys       []LargeKey
	Folder          string        // in Disk.Used
	Forecast        time.Duration // of a restore into an empty directory
	IsSpeedMeasured bool          // for Forecast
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

// LargeKey is the estimated size of all rows of a key.
type LargeKey struct {
	Store       string
	Key         string // in readable form
	Rows, Bytes int64
}

// Input is how far a task has come in one of its inputs.
type Input struct {
	Topic   string
	Records int64     // taken since the task was opened
	Lag     int64     // offsets from the next one to process to the last known end
	Time    time.Time // largest event time of the records taken; zero before the first one

	OutOfOrder    int64 // see engine.Task.OutOfOrder
	Overdue       int64 // see input.Overdue; -1 if the input has no deadline
	LagsByMaxIdle bool  // see input.Queues.LagsByMaxIdle
}

// Age returns the age of the last processed record. It is zero if the task could be no further,
// however old the record is. Alerts and autoscaling would take that for overload.
func (in Input) Age(now time.Time) time.Duration {
	if in.Lag == 0 || in.Time.IsZero() || in.LagsByMaxIdle {
		return 0
	}
	return max(0, now.Sub(in.Time))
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
	Expected  time.Duration // for how long the settings alone can keep its time from moving
	Cause     SlowCause
}

// SlowCause says why a partition holds stream time back.
type SlowCause int

// The causes.
const (
	Unread     SlowCause = iota // it has records left, or its end is not known
	AtEnd                       // it is read to its end, and MaxIdle is not over
	OpenWindow                  // it is read to its end, and its task has an open window before a Regroup
)

// Held is a clock that stays behind its records.
type Held struct {
	Node   string
	Time   time.Time // zero if it has not begun to move
	Behind time.Duration
	By     string
}
