package input

import (
	"math"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/order"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// never is later than all times.
const never = math.MaxInt64

// Config says which partitions are read, and how. Fields that engine.Env has too mean the same.
type Config struct {
	App       string
	Sub       *graph.Sub
	Partition int32
	Plan      *progress.Plan

	MaxIdle, CloseIdle int64
	MaxAhead           int64
	AheadRecords       int64
	HasOldEnds         bool
	KeepsAborted       bool
	IsReplay           bool
	ScratchDir         string
}

// Queues has the fetched records of a task's inputs. Its methods take the index of an input, and
// times of a monotonic clock in ms. Only one goroutine may use it.
type Queues struct {
	config   Config
	all      []queue
	isOneLog bool // the topology is ordered
	isSingle bool // there is one input, and its records need no places

	hasUncommitted bool
	failed         error // of a scratch file; only Rollback and Close may touch the files then

	expectsNoMore bool // see ExpectNoMore
	meeting       int  // how many inputs have meets
	outages       int  // see Outages
	halt          halt
	waits         recordWaits
	frontiers     frontiers
	awaited       awaitedRows
	ahead         ahead
	taken         takenPlaces
	late          lateness // of the record that was taken last
}

// queue holds the fetched records of one input partition. A record is decoded only when it becomes
// the head. So a record that cannot be decoded fails in its turn, after all records before it.
type queue struct {
	in        *graph.Input
	partition progress.TopicPartition
	// started is set by Start. It stays false if the topic does not have the task's partition,
	// because it has fewer partitions than another input. No record waits for such an input, nor for
	// an anchor.
	started bool

	recs   []Record
	head   int
	known  bool      // the head is decoded, and time is set
	time   EventTime // of the head
	bytes  int       // approximate memory of the records
	passed int64     // how many popped records are no longer in recs

	progressed           // what the next commit writes
	committed  committed // what Rollback returns to
	// position is the offset of the next fetch. end is the last known end of the partition.
	position, end int64
	// idleSince is when MaxIdle began to run for this queue, without ordering. It runs while the queue
	// is empty, its partition is read to the end, and another queue has records. Otherwise idleSince
	// is -1, also while records wait for others that are not fetched yet.
	idleSince int64
	arrivals  arrivals
	// advancedAt is the arrival of the last record that has moved source.Time, or noWait.
	advancedAt int64

	sorting
	placing
	confirmedEnd
	quiet
	disorder
}

// New returns empty queues. Call Start for each input whose topic has the partition.
func New(c Config) *Queues {
	qs := &Queues{config: c, isOneLog: c.Plan.IsOneLog(), taken: noPlaces()}
	qs.isSingle = len(c.Sub.Inputs) == 1 && !qs.isOneLog
	for _, in := range c.Sub.Inputs {
		qs.all = append(qs.all, queue{
			in: in, partition: progress.TopicPartition{Topic: in.Full(c.App), Partition: c.Partition},
			progressed: progressed{partitionTime: -1}, idleSince: -1, advancedAt: noWait,
			placing: newPlacing(&c, in), quiet: newQuiet(),
		})
	}
	if qs.isOneLog {
		qs.waits, qs.frontiers = newRecordWaits(&c), newFrontiers(&c)
		qs.halt.touchesSorted, qs.halt.commonPlace = c.Plan.TouchesSorted(c.Sub), order.Beginning
	}
	qs.markCommitted()
	return qs
}

func (q *queue) len() int { return len(q.recs) - q.head }

func (q *queue) isAtEnd() bool { return q.len() == 0 && (!q.started || q.position >= q.end) }

// Add appends fetched records to the queue of an input, in order of offset. position is the offset
// of the next fetch. Control records may put it after the last record. end is the partition's last
// stable offset at the time of the fetch. Add ignores records that it has already received. After
// an error, call Rollback or Close.
func (qs *Queues) Add(input int, recs []Record, position, end int64) error {
	q := &qs.all[input]
	if q.in.Pattern != nil {
		recs = nil // an anchor has no reader
	}
	recs, position = qs.withinLimit(input, recs, position)
	for len(recs) > 0 && recs[0].Offset < q.position {
		recs = recs[1:]
	}
	if q.in.IsSorted && qs.reportsLeast() && position > q.position {
		qs.hasUncommitted = true // see saveLeast
	}
	q.position, q.end = max(q.position, position), max(q.end, end)
	if q.sorted != nil {
		return qs.addSorted(q, recs)
	}
	// Remove the records that were taken. Otherwise a queue that never becomes empty would grow for
	// ever.
	if q.head > 0 && q.head >= q.len() {
		q.passed += int64(q.head)
		n := copy(q.recs, q.recs[q.head:])
		clear(q.recs[n:])
		q.recs, q.head = q.recs[:n], 0
	}
	if len(recs) > 0 && q.isTurnOpen() {
		q.known = false
	}
	q.recs = append(q.recs, recs...)
	for i := range recs {
		r := &q.recs[len(q.recs)-len(recs)+i]
		if len(r.Headers) > 0 && q.in.Repartition {
			r.takeLatePlace(q.in)
		}
		if q.in.TakesSentTimes {
			r.TakeSentTime(q.in.Name)
		}
		q.bytes += r.size()
	}
	switch {
	case q.len() > 0:
		q.idleSince, q.quietSince = -1, -1
	case q.next < q.position: // only control records came; the next commit goes past them
		q.next, qs.hasUncommitted = q.position, true
	}
	return nil
}

// Truncate removes all records of an input from an offset on. The next fetch starts at the offset.
// After an error, call Rollback or Close.
func (qs *Queues) Truncate(input int, from int64) error {
	q := &qs.all[input]
	if from >= q.position {
		return nil
	}
	q.position, q.end = from, from // the old end is lost, too: no record must wait for it
	q.committed.next = min(q.committed.next, from)
	q.arrivals.truncate(from)
	if q.sorted != nil {
		return qs.truncateSorted(q, from)
	}
	keep := len(q.recs)
	for keep > q.head && q.recs[keep-1].Offset >= from {
		keep--
		q.bytes -= q.recs[keep].size()
	}
	clear(q.recs[keep:])
	q.recs = q.recs[:keep]
	q.known = q.known && q.len() > 0
	if q.next > from || q.len() == 0 {
		q.next, qs.hasUncommitted = from, true
	}
	return nil
}

// Head returns the next record of an input, or nil. It is valid until the queue changes.
func (qs *Queues) Head(input int) *Record {
	if q := &qs.all[input]; q.head < len(q.recs) {
		return &q.recs[q.head]
	}
	return nil
}

// Take says that the operators get the decoded head of an input now. It stays the head until Pop.
// reached is the event time up to which the task has gone on without a record. Take reports whether
// a replay of an ordered topology would take the record at another turn.
func (qs *Queues) Take(input int, reached int64) (isOutOfOrder bool) {
	q := &qs.all[input]
	if qs.isAligned(q) {
		qs.ahead.take(q.time.At, qs.config.AheadRecords)
	}
	if q.isInDoubt {
		qs.endDoubt(q)
	}
	if qs.isOneLog {
		isOutOfOrder = qs.noteDisorder(q, reached)
		qs.noteArrivalOfAdvance(q)
		qs.takePlace(q)
		qs.waits.noteTaken()
	} else if q.hasTurns {
		q.source.Take(q.headTurn)
	}
	q.partitionTime = max(q.partitionTime, q.time.At)
	return isOutOfOrder
}

// Pop moves past the head of an input, which was processed or dropped. After an error, call
// Rollback or Close.
func (qs *Queues) Pop(input int) error {
	q := &qs.all[input]
	if q.sorted != nil {
		return qs.popSorted(q)
	}
	q.next = q.recs[q.head].Offset + 1
	q.bytes -= q.recs[q.head].size()
	q.recs[q.head] = Record{} // frees the bytes
	q.head++
	q.known = false
	qs.hasUncommitted = true
	if q.head == len(q.recs) {
		q.next = q.position
		q.bytes = 0 // a function that edits headers in place would leave a remainder
	}
	return nil
}

// KeyAhead returns the key of about the n-th record after the head, so that a store can read ahead.
func (qs *Queues) KeyAhead(input, n int) (key []byte, ok bool) {
	q := &qs.all[input]
	if q.sorted != nil && n > 0 {
		payload, ok := q.sorted.Peek(n)
		if !ok {
			return nil, false
		}
		return keyOf(payload), true
	}
	if n >= q.len() {
		return nil, false
	}
	return q.recs[q.head+n].Key, true
}

// FreeQueues frees the arrays of empty queues, which have the size of their longest backlog.
func (qs *Queues) FreeQueues() {
	for i := range qs.all {
		if q := &qs.all[i]; q.len() == 0 {
			q.free()
		}
	}
}

// free drops the records with their array.
func (q *queue) free() {
	q.passed += int64(q.head)
	q.recs, q.head, q.bytes, q.known = nil, 0, 0, false
}

// IsStarted reports whether an input can have records: it is no anchor, and Start was called.
func (qs *Queues) IsStarted(input int) bool { return qs.all[input].started }

// IsAtEnd reports whether all records of an input are popped, up to its last known end.
func (qs *Queues) IsAtEnd(input int) bool { return qs.all[input].isAtEnd() }

// PartitionTime returns the largest event time, in ms, of the records taken from an input's
// partition; -1 if none was taken.
func (qs *Queues) PartitionTime(input int) int64 { return qs.all[input].partitionTime }

// TakenFrom returns how many records of an input were taken or dropped since New.
func (qs *Queues) TakenFrom(input int) int64 { return qs.all[input].taken() }

func (q *queue) taken() int64 { return q.passed + int64(q.head) }

// Buffered returns how many records of an input wait to be processed.
func (qs *Queues) Buffered(input int) int {
	if sorted := qs.all[input].sorted; sorted != nil {
		return sorted.Len()
	}
	return qs.all[input].len()
}

// BufferedBytes returns the approximate memory of the records that Buffered counts.
func (qs *Queues) BufferedBytes(input int) int {
	if sorted := qs.all[input].sorted; sorted != nil {
		inMemory, inFiles := sorted.Bytes()
		return inMemory + inFiles
	}
	return qs.all[input].bytes
}

// Next returns the offset that the next commit writes for an input.
func (qs *Queues) Next(input int) int64 { return qs.all[input].next }

// Position returns the offset of an input's next fetch.
func (qs *Queues) Position(input int) int64 { return qs.all[input].position }

// Lag returns the number of offsets from the next one to process of an input to its last known end.
func (qs *Queues) Lag(input int) int64 { return max(0, qs.all[input].end-qs.all[input].next) }
