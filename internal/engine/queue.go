package engine

import (
	"fmt"

	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// Inputs returns the queues of the task, for their offsets, sizes and limits. Records come and go
// only through the task: see Start, Add, Truncate and StopAt.
func (t *Task) Inputs() *input.Queues { return t.queues }

// Start sets where an input goes on. next is the first offset to read. end is the end of the
// partition if it is known, else -1. next and m are those of an upgrade.Start. Call Start for each
// input whose topic has the task's partition, after the stores are restored.
func (t *Task) Start(input int, next, end int64, m meta.Meta) {
	m.PartitionTime = min(m.PartitionTime, m.InOrderUntil())
	trusted := t.clocks.BeforeStart(input, &m)
	t.queues.Start(input, next, end, &m, trusted)
	t.carried.Start(input, next, &m)
	t.drops.Start(&m)
	t.clocks.Start(input, &m, t.hasBegun)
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
	t.clocks.NoteOutage()
}

// NextTime returns the event time of an input's next record, and whether its queue has one.
func (t *Task) NextTime(i int) (at int64, ok bool, err error) {
	if !t.queues.IsDecoded(i) {
		defer t.recoverError("process", &err)
		t.readers.DecodeHead(i)
	}
	return t.queues.HeadTime(i).At, t.queues.IsDecoded(i), nil
}
