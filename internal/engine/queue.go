package engine

import (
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

// queue holds the fetched records of one input partition. A record is decoded only when it becomes
// the head. So a record that cannot be decoded fails in its turn, after all records before it.
type queue struct {
	reader Reader
	recs   []Record
	head   int
	known  bool  // the head is decoded, and time is set
	time   int64 // event time of the head
	bytes  int   // approximate memory of the records
	// hasOtherClock is set if the time of the decoded head is not by the clock of its topic: see
	// Context.NoteOtherClock.
	hasOtherClock bool
	// partitionTime is the largest event time, in ms, of the records taken from the partition; -1
	// if none was taken.
	partitionTime int64
	// surveyed is the latest watermark that surveys have given to an internal input; else 0.
	surveyed int64
	// next is the offset that the next commit writes. It is after the last record that was taken or
	// dropped, and after the control records that follow this record.
	next int64
	// position is the offset of the next fetch. end is the last known end of the partition.
	position, end int64
	// idleSince is when Env.MaxIdle began to run for this queue, on the clock of Process. It runs
	// while the queue is empty, its partition is read to the end, and another queue has records.
	// Otherwise idleSince is -1, also while the task waits for records that are not fetched yet.
	idleSince int64
	// started is set by Start. It stays false if the topic does not have the task's partition,
	// because it has fewer partitions than another input. The task does not wait for such an input,
	// nor for an anchor.
	started bool
	passed  int64 // how many taken or dropped records are no longer in recs
	// pastLimit is empty unless Halt.CutsLog is set.
	pastLimit lookahead
	sourceState
	placing
}

// sourceState is what a queue knows for watermarks. It outlives a Rollback.
type sourceState struct {
	lag       witness.Meter
	sharesLag bool // commits have lag: see shareLag

	isOrdered   bool    // see progress.Plan.IsOrdered
	meets       bool    // its records are taken in the order of time with those of other such inputs
	confirms    []int64 // by input: the records before this offset were on the broker before end was asked for
	confirmedAt int64   // when that was, on the clock of Process
	hasNoLeader bool    // the last survey had no end
	// quietSince is since when the queue has been at its end, and movedAt since when partitionTime has
	// been seenTime. Both are on the clock of Process, or -1.
	quietSince, movedAt, seenTime int64
	endedAt                       int64 // when it was last at its end

	guard     keycheck.Guard
	feedsTime bool // see progress.Plan.FeedsEventTime
	advances  advances
	otherTime int64 // the largest time taken with hasOtherClock; else -1
}

// isAtEnd reports whether the task has processed all records up to the last known end.
func (q *queue) isAtEnd() bool { return q.len() == 0 && (!q.started || q.position >= q.end) }

func (q *queue) len() int { return len(q.recs) - q.head }

// taken returns how many records were taken or dropped since the task was opened.
func (q *queue) taken() int64 { return q.passed + int64(q.head) }

// FreeQueues frees the arrays of empty queues, which have the size of their longest backlog.
func (t *Task) FreeQueues() {
	for i := range t.queues {
		if q := &t.queues[i]; q.len() == 0 {
			q.passed, q.recs, q.head = q.taken(), nil, 0
		}
	}
}

// size returns the approximate memory of a record, in bytes.
func (r *Record) size() int {
	n := len(r.Key) + len(r.Value) + 100
	for i := range r.Headers {
		n += len(r.Headers[i].Key) + len(r.Headers[i].Value) + 40
	}
	return n
}

// Start sets where an input goes on. next is the first offset to read. end is the end of the
// partition if it is known, else -1. next and m are those of an upgrade.Start. Call Start for each
// input whose topic has the task's partition, after the stores are restored.
func (t *Task) Start(input int, next, end int64, m meta.Meta) {
	q := &t.queues[input]
	q.next, q.position, q.end, q.partitionTime = next, next, end, m.PartitionTime
	q.started = t.Sub.Inputs[input].Pattern == nil
	t.newest = max(t.newest, m.PartitionTime)
	t.streamTime = max(t.streamTime, m.ResumedTime())
	t.trust.started[input], _ = m.Trusted(t.env.Wall(), t.env.MaxAhead)
	t.applyMeta(input, next, m)
	q.lag.Lag = progress.LagOf(&m)
	t.choices.inherit(&m)
	if t.unjoined = max(t.unjoined, m.Unjoined); t.lost == nil {
		t.lost = m.Lost
	}
	for key, at := range m.Clocks {
		if key.IsCarried() {
			c := t.clock(key).at
			*c = max(*c, at)
		}
	}
	for slot, r := range t.restored {
		if former := t.env.Former.Part(t.parts[slot].Name); former != nil {
			t.applyPart(slot, former)
		} else if meta.ClocksLost(t.Sub, slot, t.env.Committed) {
			t.rebuildClocks(slot)
		}
		if m.Foreign && r.time != nil {
			// If Kafka Streams crashed under at-least-once, the changelog may be ahead of the
			// committed offset. The partition time is not, so the operator's time must not pass it.
			*r.time.now = max(*r.time.now, min(r.newest, m.PartitionTime))
		}
	}
	for _, o := range t.times {
		*o.received = max(*o.received, *o.now)
	}
	t.inheritClocks(input)
	t.readMarks(input, &m)
	t.startPlaces(input, &m)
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

// Add appends fetched records to the queue of an input, in order of offset. position is the offset
// of the next fetch. Control records may put it after the last record. end is the partition's last
// stable offset at the time of the fetch. Add ignores records that it has already received.
func (t *Task) Add(input int, recs []Record, position, end int64) {
	q := &t.queues[input]
	if t.Sub.Inputs[input].Pattern != nil {
		recs = nil // an anchor has no reader
	}
	recs, position = t.withinLimit(input, recs, position)
	for len(recs) > 0 && recs[0].Offset < q.position {
		recs = recs[1:]
	}
	if q.sorted != nil {
		t.addSorted(input, recs, position, end)
		return
	}
	// Remove the records that were taken. Otherwise a queue that never becomes empty would grow for
	// ever.
	if q.head > 0 && q.head >= q.len() {
		q.passed += int64(q.head)
		n := copy(q.recs, q.recs[q.head:])
		clear(q.recs[n:])
		q.recs, q.head = q.recs[:n], 0
	}
	q.recs = append(q.recs, recs...)
	for i := range recs {
		r := &q.recs[len(q.recs)-len(recs)+i]
		if len(r.Headers) > 0 && t.Sub.Inputs[input].Repartition { // its writer may have had Ordered
			takeStamp(r)
		}
		q.bytes += r.size()
	}
	q.position, q.end = max(q.position, position), max(q.end, end)
	switch {
	case q.len() > 0:
		q.idleSince, q.quietSince = -1, -1
	case q.next < q.position: // only control records came; the next commit goes past them
		q.next, t.hasUncommitted = q.position, true
	}
}

// Truncate removes the records of an input that the broker has lost: all from an offset on. Other
// records will get these offsets. Lost records that were already processed keep their state and
// results. The next fetch starts at the offset.
func (t *Task) Truncate(input int, from int64) {
	q := &t.queues[input]
	if from < q.pastLimit.fetched {
		q.pastLimit, q.end = lookahead{}, from
	}
	if from >= q.position {
		return
	}
	if q.sorted != nil {
		t.truncateSorted(input, from)
		return
	}
	keep := len(q.recs)
	for keep > q.head && q.recs[keep-1].Offset >= from {
		keep--
		q.bytes -= q.recs[keep].size()
	}
	clear(q.recs[keep:])
	q.recs = q.recs[:keep]
	q.known = q.known && q.len() > 0
	q.position, q.end = from, from // the old end is lost, too: the task must not wait for it
	if q.next > from || q.len() == 0 {
		q.next, t.hasUncommitted = from, true
	}
	t.lastCommit.next[input] = min(t.lastCommit.next[input], from)
}

// DecodeKey returns a key of an input, for people to read.
func (t *Task) DecodeKey(input int, key []byte) (any, error) {
	if t.Sub.Inputs[input].Pattern != nil {
		return key, nil
	}
	return t.queues[input].reader.DecodeKey(key)
}

// PartitionTime returns the largest event time, in ms, of the records taken from an input's
// partition; -1 if none was taken.
func (t *taskInputs) PartitionTime(input int) int64 { return t.queues[input].partitionTime }

// TakenFrom returns how many records of an input were taken or dropped since the task was opened.
func (t *Task) TakenFrom(input int) int64 { return t.queues[input].taken() }

// BufferedBytes returns the approximate memory of the records that Buffered counts.
func (t *Task) BufferedBytes(input int) int {
	if sorted := t.queues[input].sorted; sorted != nil {
		inMemory, inFiles := sorted.Bytes()
		return inMemory + inFiles
	}
	return t.queues[input].bytes
}

// Buffered returns how many records of an input wait to be processed.
func (t *Task) Buffered(input int) int {
	if sorted := t.queues[input].sorted; sorted != nil {
		return sorted.Len()
	}
	return t.queues[input].len()
}

// Next returns the offset that the next commit writes for an input.
func (t *Task) Next(input int) int64 { return t.queues[input].next }

// Position returns the offset of an input's next fetch.
func (t *Task) Position(input int) int64 { return t.queues[input].position }

// Lag returns the number of offsets from the next one to process of an input to its last known end.
func (t *Task) Lag(input int) int64 { return max(0, t.queues[input].end-t.queues[input].next) }

// decodeHead decodes records until one is not dropped or the queue is empty.
func (t *Task) decodeHead(input int) {
	q := &t.queues[input]
	for !q.known && q.head < len(q.recs) {
		r := &q.recs[q.head]
		t.rec = t.record(input, r)
		t.doing.set(&t.rec)
		t.context().SetNode(t.Sub.Inputs[input].Node)
		isMisplaced := q.guard.Trips(r.Key)
		if isMisplaced {
			t.stopIfGrown(input)
		}
		t.isDecoding, q.hasOtherClock = true, false
		at, ok := q.reader.Decode(r)
		t.isDecoding = false
		if ok && t.exceedsMaxAhead(at) {
			t.context().Drop(t.context().Counter(t.Sub.Inputs[input].Node, "ahead"), &t.rec)
			ok = false
		}
		if ok {
			q.known, q.time = true, at
			if t.order != nil && !t.isSorted(input) {
				q.stamp = t.newStamp(input, r.Offset, at)
			}
			if t.levels() {
				t.hasUncommitted = true // the frontier needs the place at which the source stops
			}
			return
		}
		t.popHead(input)
		if t.isSorted(input) {
			return // the next record needs a permit of its own
		}
	}
}

// record returns the context in which a record is decoded.
func (t *Task) record(input int, r *Record) Rec {
	return Rec{Time: r.Time, NullKey: r.Key == nil, Headers: r.Headers, Input: input, Offset: r.Offset, RawKey: r.Key,
		RawValue: r.Value}
}

// popHead moves past the head, which was processed or dropped.
func (t *Task) popHead(input int) {
	q := &t.queues[input]
	if q.sorted != nil {
		t.popSorted(input)
		return
	}
	q.next = q.recs[q.head].Offset + 1
	q.bytes -= q.recs[q.head].size()
	q.recs[q.head] = Record{} // frees the bytes
	q.head++
	q.known = false
	t.hasUncommitted, t.inputParts[input].hasNewRecords = true, true
	if q.head == len(q.recs) {
		q.next = q.position
		q.bytes = 0 // a function that edits headers in place would leave a remainder
	}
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

// NextTime returns the event time of an input's next record, and whether its queue has one.
func (t *Task) NextTime(input int) (at int64, ok bool, err error) {
	q := &t.queues[input]
	if !q.known {
		defer t.recoverError("process", &err)
		t.decodeHead(input)
	}
	return q.time, q.known, nil
}

// presentQueue implements state.Queue.
type presentQueue struct{ t *Task }

func (p presentQueue) Place() (input int, taken int64) {
	if input = p.t.rec.Input; input < 0 || input >= len(p.t.queues) {
		return -1, 0
	}
	return input, p.t.queues[input].taken()
}

func (p presentQueue) Key(n int) ([]byte, bool) {
	q := &p.t.queues[p.t.rec.Input]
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
