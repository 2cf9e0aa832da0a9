// Package reconcile checks the results of an application: against a recomputation from its inputs,
// or against the file of a batch job. It also explains the value of one key. It only reads Kafka.
//
// Equal rows need no excuse. A row that differs is called different only if nothing explains it:
//
//   - The application may have changed it meanwhile: see position.go.
//   - The log may lack something that the application has seen or done: see limits.go, doubt.go
//     and losses.go.
//   - A backfill may have corrected it: see replaced.go.
//   - It may depend on an order that is not promised: see order.go.
//
// A comparison is equal only if no result was left out. A dual run is judged in the same way: see
// shape.go and versions.go.
//
// A command has three parts:
//
//  1. A job reads Kafka, and has package recompute run the topology. It gathers plain values
//     (facts.go) and the rows of both sides (ledger.go). A witness sees the records, which are too
//     many to keep.
//  2. The doubt methods of view and witness derive doubts from these. Each doubt has a kind in
//     kinds.go.
//  3. The verdict is a function of rows, facts and doubts: see verdict.go and fileverdict.go.
//
// # Where the verdict can mislead
//
// A row can be called different without a bug in these cases:
//
//   - A slow producer made the application drop records, and its totals of drops do not show it,
//     because retention has removed input, or the recomputation drops as many others.
//   - Retention has removed an event that was over a minute newer than the first ones that remain
//     in its partition.
//   - A reset could not write the control topic.
//   - A function reads a clock or draws lots.
//   - The aggregate of a window depends on the order of records that several tasks have held.
//
// A comparison can be called equal in spite of these faults:
//
//   - A key has two values for one window or time from before a backfill, and the last is correct.
//     That looks like a correction. The last value twice is still a duplicate.
//   - A key is in two partitions of an input that has a custom partitioner.
//   - Records miss the rows of a join because an input has more partitions. A sample looks for
//     that, and gives only a note.
//   - Only a run whose offsets are lost has written a topic of ToEach.
//
// # Finer points
//
// Updates of a table count as events once they are rekeyed, multiplied or merged. A topic of events
// that is compacted, or whose cleanup.policy cannot be read, is compared by its events and by the
// last value of each key. So is one with the Changes of a table, or its filtered or branched
// Stream; a file is compared with its last values. A period leaves out last values without windows.
//
// Events of one key and time that exceed an eighth of Memory are left out. With LogAppendTime, all
// duplicates and differences of a key count together. Under at-least-once, the command first waits
// up to 40 s for a commit.
//
// A doubt covers only the results downstream of its cause, and where possible only single keys:
//
//   - A dead letter covers the keys that its record reaches. It covers all keys downstream of a
//     processor, or of a new key that follows an aggregation. After a failure downstream of a
//     repartition topic, it also does if a new key follows a join, or if the recomputation drops or
//     lacks the record.
//   - Compaction covers all results downstream without ordering, or if the topic has records beyond
//     the end of the comparison.
//   - At-least-once does not cover a missing row of a plain aggregation.
//   - CloseIdle does not cover a wrong value in a fixed window whose tasks have dropped no late
//     record. With ordering, it covers results only if a record came after its time.
package reconcile

import (
	"context"
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// Options say what is checked.
type Options struct {
	// Env has the application's policies, SkipRecords, MaxIdle, MaxAhead, CloseIdle and KeepsAborted.
	Env    engine.Env
	Memory int64
	// SharedOutputs are the topics that other applications write too.
	SharedOutputs []string
	// Tables names the outputs to compare by the last value of each key, even if they carry events.
	Tables []string
	// Start and End are savepoints. nil stands for empty state, and for the application as it is.
	Start, End     *savepoint.Savepoint
	Stores, Topics []string  // all if both are empty
	Since, Until   time.Time // for the starts of windows and the times of events; may be zero
	Tolerance      float64   // see diff.EqualJSON
	Show           int       // how many rows or steps are kept; all if it is negative
	Progress       func(done, total int64)
	// Admit is asked before FindLeeway recomputes so many records. Its error says why not.
	Admit func(records int64) error
	// Copied tells FindLeeway when the state was saved with which the versions have begun. The
	// results before are not read. It is zero without such state.
	Copied time.Time
	// IsSecondLook tells it that Tables are not the user's choice: their events count too.
	IsSecondLook bool
}

// MisuseError is about the options or the file.
type MisuseError struct{ error }

func misuse(format string, args ...any) error { return MisuseError{fmt.Errorf(format, args...)} }

// ErrCannotTell is wrapped by the errors that say why nothing can be compared.
var ErrCannotTell = recompute.ErrCannotTell

// job is one call of the package. It reads Kafka, and gathers the facts.
type job struct {
	*facts
	ctx     context.Context
	c       *admin.Client
	source  *recompute.Job
	dir     string
	written map[string]bool // the users' topics that a recomputation has written or chosen
}

func withJob(ctx context.Context, c *admin.Client, o Options, m mode, f func(*job) error) error {
	source, err := recompute.Open(ctx, c, recompute.Options{Env: o.Env, Memory: o.Memory, Start: o.Start,
		End: o.End, Progress: o.Progress})
	if err != nil {
		return err
	}
	defer source.Close()
	if err := source.CheckSavepoint(o.End); err != nil {
		return err
	}
	o.Env = source.Env
	j := &job{facts: newFacts(ctx, source.Graph, o, m), ctx: ctx, c: c, source: source, dir: source.Dir,
		written: make(map[string]bool)}
	j.isUnmatchedCopy = source.IsUnmatchedCopy
	source.Env.Partitions = j.partitions
	for topic := range j.inputs {
		j.counts[topic], j.compacted[topic] = c.Topics.Count(topic), source.Settings(topic).MayCompact()
		for n := range j.counts[topic] {
			j.atStart[local.Partition{Topic: topic, Number: n}] = source.Saved(o.Start, topic).Committed(n)
		}
	}
	return f(j)
}

// partitions notes a topic that is chosen and not found: its records fail, and reach no hook.
func (j *job) partitions(topic string) int32 {
	n := j.c.Topics.Partitions(topic)
	if n == 0 && j.inputs[topic] == nil {
		j.written[topic] = true
	}
	return n
}

// readRole finds out whether the outputs are the application's own, and since when.
func (j *job) readRole() error {
	pauses := pause.NewClient(j.c.Cluster)
	defer pauses.Close()
	role, err := pauses.Role(j.ctx)
	j.isTrial, j.wasDual = role.Of != "" && !role.IsLive && role.Heir == "", role.Generation > 0
	j.heir, j.wasResent = role.Heir, !role.AlwaysCut
	if err == nil {
		j.reset, err = recompute.LastReset(j.ctx, j.c, role)
	}
	if j.reset != nil && j.End != nil && j.End.Created.Before(j.reset.Time) {
		j.reset = nil
	}
	j.source.Reset = j.reset
	return err
}

func partitionOf(r changelog.Range) local.Partition {
	return local.Partition{Topic: r.Topic, Number: r.Partition}
}
