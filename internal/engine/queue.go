package engine

import (
	"fmt"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/engine/keycheck"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/engine/witness"
)

// Reader is the typed side of an input. It decodes records and passes them to the operators.
type Reader interface {
	// Decode decodes r, and keeps the key and the value until Process or the next Decode. It
	// returns the event time. ok is false if the record was dropped; Decode has then counted the
	// record.
	Decode(r *Record) (at int64, ok bool)
	// Peek returns the event time that Decode will return, or a negative one if that will drop the
	// record. It counts and sends nothing, but replaces the decoded record. An error is one that no
	// policy skips.
	Peek(r *Record) (at int64, err error)
	// Process passes the decoded record to the operators.
	Process(r *Rec)
	// Row encodes the decoded record as a row of a table; a nil value is a delete. The bytes are
	// valid until the next call.
	Row() (key, value []byte, err error)
	// DecodeKey returns a key of the input, for people to read.
	DecodeKey(key []byte) (any, error)
}

// source is what a task knows of an input beside its queue: its reader, and facts for watermarks.
type source struct {
	reader Reader
	// surveyed is the latest watermark that surveys have given to an internal input; else 0.
	surveyed int64

	// The rest outlives a Rollback.

	lag       witness.Meter
	sharesLag bool // commits have lag: see shareLag
	isOrdered bool // see progress.Plan.IsOrdered
	guard     keycheck.Guard
	feedsTime bool // see progress.Plan.FeedsEventTime
	advances  advances
	otherTime int64 // the largest time taken with input.EventTime.HasOtherClock; else -1
}

func newQueues(sub *graph.Sub, partition int32, env *Env) *input.Queues {
	return input.New(input.Config{App: env.App, Sub: sub, Partition: partition, Plan: env.Plan, MaxIdle: env.MaxIdle,
		MaxAhead: env.MaxAhead, CloseIdle: env.CloseIdle, AheadRecords: env.AheadRecords, HasOldEnds: env.HasOldEnds,
		KeepsAborted: env.KeepsAborted, IsReplay: env.IsReplay, ScratchDir: env.ScratchDir})
}

// Inputs returns the queues of the task, for their offsets, sizes and limits. Records come and go
// only through the task: see Start, Add, Truncate and StopAt.
func (t *Task) Inputs() *input.Queues { return t.queues }

// Read registers the reader of an input. Sub.Build calls it once for each input.
func (t *Context) Read(input int, r Reader) { t.sources[input].reader = t.skipping(input, r) }

// Start sets where an input goes on. next is the first offset to read. end is the end of the
// partition if it is known, else -1. next and m are those of an upgrade.Start. Call Start for each
// input whose topic has the task's partition, after the stores are restored.
func (t *Task) Start(input int, next, end int64, m meta.Meta) {
	t.newest = max(t.newest, m.PartitionTime)
	t.streamTime = max(t.streamTime, m.ResumedTime())
	t.trust.started[input], _ = m.Trusted(t.env.Wall(), t.env.MaxAhead)
	t.queues.Start(input, next, end, &m, t.trust.started[input])
	for slot := range t.Sub.Stores {
		if t.Sub.Inputs[input].Feeds(slot) {
			t.keepExpired(slot, t.carried.PartOf(slot, &m))
		}
	}
	t.carried.Start(input, next, &m)
	t.sources[input].lag.Lag = progress.LagOf(&m)
	t.drops.Start(&m)
	for slot, r := range t.restored {
		if former := t.carried.Past().Former(slot); former != nil {
			t.carried.Inherit(slot)
			t.keepExpired(slot, former)
			if !t.hasBegun { // later, the task's own commits are newer
				t.stores.Expiry(slot).InheritBookmark()
			}
		} else if t.carried.Past().HasLostClocks(slot) {
			t.rebuildClocks(slot)
		}
		if m.Foreign && r.time != nil {
			// If Kafka Streams crashed under at-least-once, the changelog may be ahead of the
			// committed offset. The partition time is not, so the operator's time must not pass it.
			*r.time.now = max(*r.time.now, min(t.stores.NewestRestored(slot), m.PartitionTime))
		}
	}
	for _, o := range t.times {
		*o.received = max(*o.received, *o.now)
	}
	t.inheritClocks(input)
	t.readMarks(input, &m)
	t.noteUnorderedPast(input, &m)
	t.readSteps(input, &m)
	t.bindLimits()
	t.expireByClocks()
	t.lastCommit = t.markCommitted()
	t.resumeTimers()
	t.resumeExpiry()
}

// CommitFirst makes the task commit before it takes a record, and before it writes or sends
// anything. Call it if an input has no committed offset, or one that does not list all parts of the
// task. Two things would go wrong otherwise. After a crash during the first commit, nobody could
// tell which state is complete. And an input that begins at its end would skip the records that
// came before a restart.
func (t *Task) CommitFirst() { t.commitFirst = true }

// Add gives the task fetched records: see input.Queues.Add. If a scratch file fails, the task does.
func (t *Task) Add(input int, recs []Record, position, end int64) {
	err := t.queues.Add(input, recs, position, end)
	t.failOn(err)
}

// Truncate removes the records of an input that the broker has lost: all from an offset on. Other
// records will get these offsets. Lost records that were already processed keep their state and
// results. The next fetch starts at the offset.
func (t *Task) Truncate(input int, from int64) {
	err := t.queues.Truncate(input, from)
	t.failOn(err)
}

// failOn stops the task after an error of its queues.
func (t *Task) failOn(err error) {
	if err != nil && t.failed == nil {
		t.failed = fmt.Errorf("task %s: %w", t.ID, err)
	}
}

// NoteOutage says that the brokers have been away. Sources are idle only from the next survey on.
func (t *Task) NoteOutage() {
	t.queues.NoteOutage()
	t.awaitBacklog()
}

// DecodeKey returns a key of an input, for people to read.
func (t *Task) DecodeKey(input int, key []byte) (any, error) {
	if t.Sub.Inputs[input].Pattern != nil {
		return key, nil
	}
	return t.sources[input].reader.DecodeKey(key)
}

// popHead moves past the head, which was processed or dropped.
func (t *Task) popHead(input int) {
	if err := t.queues.Pop(input); err != nil {
		current.Fatal(err)
	}
	t.carried.NoteRecord(input)
}

// PartitionCheck returns the check of an input's keys; nil if the keys are not checked.
func (t *Context) PartitionCheck(input int) *keycheck.PartitionCheck { return t.partitionChecks[input] }

// PartitionChecks returns the checks of all inputs whose keys are checked.
func (t *Task) PartitionChecks() (out []keycheck.PartitionCheck) {
	for _, p := range t.partitionChecks {
		if p != nil {
			out = append(out, *p)
		}
	}
	return out
}
