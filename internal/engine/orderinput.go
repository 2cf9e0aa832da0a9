package engine

import (
	"encoding/binary"
	"fmt"
	"slices"
	"unsafe"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/order"
)

// The records of a sorted input wait in an order.Queue. The task's own queue shows only its head.
// A build without Ordered has such a queue too if it finds a cursor: it must skip what is done.

// placing is what a queue knows of the log. It outlives a Rollback.
type placing struct {
	// source has the time of the last place. For a sorted input, no later record has an earlier one.
	source, committedSource order.Source
	sorted                  *order.Queue // nil unless the input is sorted, or has been
	committedCursor         order.Cursor
	// stampedEnd is the end of a formerly sorted input when the task began.
	stampedEnd int64
	payload    []byte
	stamp      order.Stamp // of the decoded head, unless the input is sorted
}

// startPlaces takes over the place, the load and the cursor of an input's committed offset.
func (t *Task) startPlaces(input int, m *meta.Meta) {
	q, in := &t.queues[input], t.Sub.Inputs[input]
	t.noteUnorderedPast(input, m)
	q.source = order.Source{Time: t.trust.started[input]}
	if in.Repartition {
		q.source.Time = order.Beginning
	}
	if in.Load != graph.LoadsNothing {
		q.source.LoadEnd = m.LoadEnd(t.Partition, q.end)
	}
	if at, ok := m.Marked().Order.Place.Get(); ok {
		q.source.Time = at
	} else if q.next < q.source.LoadEnd {
		q.source.Time = order.Beginning
	}
	if skew, ok := m.Marked().Order.Skew.Get(); ok {
		q.source.Skew = skew
	}
	if !in.IsSorted && m.Cursor == nil {
		return
	}
	var cursor order.Cursor
	if m.Cursor != nil {
		cursor = *m.Cursor
	}
	if q.sorted == nil {
		q.sorted = order.NewQueue(t.env.ScratchDir)
	}
	q.sorted.Reset(cursor)
	q.end = max(q.end, cursor.Seen)
	q.stampedEnd = q.end
}

// LoadUpTo sets the end of what a table loads first, for a driver that does not know it at Start.
// Call it before the first record.
func (t *Task) LoadUpTo(input int, end int64) {
	if q := &t.queues[input]; t.Sub.Inputs[input].Load != graph.LoadsNothing {
		q.source = order.Source{Time: order.Beginning, LoadEnd: end}
		q.committedSource = q.source
	}
}

// EndSnapshot says that the record which is being decoded is no row of a database's snapshot.
func (t *Context) EndSnapshot() {
	source := &t.queues[t.rec.Input].source
	source.LoadEnd = min(source.LoadEnd, t.rec.Offset)
}

// isLoading reports whether the head of the queue is loaded first.
func (q *queue) isLoading() bool {
	return q.next < q.source.LoadEnd && q.len() > 0 && q.recs[q.head].Offset < q.source.LoadEnd
}

// placesSize is by how many bytes the cursor and the marks of writePlaces can grow.
const placesSize = 80

// writePlaces adds what startPlaces reads, and what frontiers go by.
func (t *Task) writePlaces(input int, m *meta.Meta) {
	q, in := &t.queues[input], t.Sub.Inputs[input]
	marks := func() *meta.Marks {
		if m.Marks == nil {
			m.Marks = &meta.Marks{HasTimers: t.hasTimers(nil)}
		}
		return m.Marks
	}
	if in.Load != graph.LoadsNothing {
		marks().LoadEnd = meta.Some(q.source.LoadEnd)
	}
	if t.order != nil && q.started && (in.IsSorted || !in.Repartition) {
		x := &marks().Order
		x.Place = meta.Some(q.source.Time)
		if q.source.Skew != 0 {
			x.Skew = meta.Some(q.source.Skew)
		}
		if next := t.nextPlace(input); next > q.source.Time {
			x.NextPlace = meta.Some(next)
		}
		q.pastLimit.writeMarks(x)
	}
	// The field makes 0.4.0 refuse the offset. It would repeat records, and pass the headers on.
	if q.sorted != nil && (in.IsSorted || q.next < q.stampedEnd) {
		m.Cursor = new(q.sorted.Cursor())
	}
}

// commitPlaces notes the state to which rollBackPlaces returns.
func (p *placing) commitPlaces() {
	p.committedSource = p.source
	if p.sorted != nil {
		p.committedCursor = p.sorted.Cursor()
	}
}

func (p *placing) rollBackPlaces() {
	p.source = p.committedSource
	if p.sorted != nil {
		p.sorted.Reset(p.committedCursor)
	}
}

// closeSorted removes the scratch files.
func (t *Task) closeSorted() {
	for i := range t.queues {
		if q := &t.queues[i]; q.sorted != nil {
			q.rollBackPlaces()
			q.recs, q.known = nil, false
		}
	}
}

// takeStamp removes the header with the stamp from a record of a repartition topic.
func takeStamp(r *Record) (s order.Stamp, ok bool) {
	last := len(r.Headers) - 1
	if last < 0 || r.Headers[last].Key != order.Header {
		return s, false
	}
	s, ok = order.ParseStamp(r.Headers[last].Value)
	r.Headers = r.Headers[:last:last]
	return s, ok
}

// addSorted is Add for an input with an order.Queue.
func (t *Task) addSorted(input int, recs []Record, position, end int64) {
	q := &t.queues[input]
	for i := 0; i < len(recs) && t.failed == nil; i++ {
		r := recs[i]
		stamp, hasStamp := takeStamp(&r)
		s := &stamp
		// Without Ordered, a stamp is needed only to find the records that are done.
		if isNeeded := t.Sub.Inputs[input].IsSorted || r.Offset < q.sorted.Cursor().Seen; !hasStamp || !isNeeded {
			s = nil
		}
		q.payload = r.appendPayload(q.payload[:0])
		t.checkSorted(q.sorted.Push(r.Offset, s, q.payload))
	}
	q.position, q.end = max(q.position, position), max(q.end, end)
	t.showHead(q)
}

// checkSorted stops the task after an error of a scratch file.
func (t *Task) checkSorted(err error) {
	if err != nil {
		t.failed = fmt.Errorf("task %s: %w", t.ID, err)
	}
}

// popSorted is popHead for an input with an order.Queue.
func (t *Task) popSorted(input int) {
	q := &t.queues[input]
	if err := q.sorted.Pop(); err != nil {
		t.Fatal(err)
	}
	q.passed++
	t.hasUncommitted, t.inputParts[input].hasNewRecords = true, true
	t.showHead(q)
}

// truncateSorted is Truncate for an input with an order.Queue.
func (t *Task) truncateSorted(input int, from int64) {
	q := &t.queues[input]
	t.checkSorted(q.sorted.Truncate(from))
	q.position, q.end, t.hasUncommitted = from, from, true
	q.committedCursor.Seen = min(q.committedCursor.Seen, from)
	t.lastCommit.next[input] = min(t.lastCommit.next[input], from)
	t.order.forgetSurveys()
	t.showHead(q)
}

// showHead brings a queue up to date with its order.Queue.
func (t *Task) showHead(q *queue) {
	if t.failed != nil {
		return
	}
	next := q.position
	if q.sorted.Len() > 0 {
		next = q.sorted.First()
	}
	if next != q.next {
		q.next, t.hasUncommitted = next, true
	}
	if q.sorted.Len() == 0 || q.position < q.sorted.Cursor().Seen { // see order.Queue.Pop
		clear(q.recs)
		q.recs, q.known = q.recs[:0], false
		return
	}
	if e, payload := q.sorted.Head(); q.len() == 0 || q.recs[0].Offset != e.At {
		q.recs, q.known = append(q.recs[:0], recordOf(e.At, payload)), false
		q.idleSince, q.quietSince = -1, -1
	}
}

// SetQueueMemory sets how many bytes of each sorted input stay in memory.
func (t *Task) SetQueueMemory(bytes int) {
	for i := range t.queues {
		if q := t.queues[i].sorted; q != nil {
			q.SetMemory(bytes)
		}
	}
}

// appendPayload appends all of a record except its offset.
func (r *Record) appendPayload(b []byte) []byte {
	b = appendField(appendField(binary.LittleEndian.AppendUint64(b, uint64(r.Time)), r.Key), r.Value)
	for _, h := range r.Headers {
		b = appendField(appendField(b, []byte(h.Key)), h.Value)
	}
	return b
}

// recordOf reads what appendPayload has written. The payload must never change.
func recordOf(offset int64, payload []byte) Record {
	r := Record{Offset: offset, Time: int64(binary.LittleEndian.Uint64(payload))}
	r.Key, payload = cutField(payload[8:])
	r.Value, payload = cutField(payload)
	for len(payload) > 0 {
		var key, value []byte
		key, payload = cutField(payload)
		value, payload = cutField(payload)
		r.Headers = append(r.Headers, Header{unsafe.String(unsafe.SliceData(key), len(key)), value})
	}
	r.Headers = slices.Clip(r.Headers)
	return r
}

// keyOf returns the key of a payload. recordOf would allocate the headers.
func keyOf(payload []byte) []byte {
	key, _ := cutField(payload[8:])
	return key
}

// appendField writes the length plus 1, or 0 for a null.
func appendField(b, field []byte) []byte {
	if field == nil {
		return binary.LittleEndian.AppendUint32(b, 0)
	}
	return append(binary.LittleEndian.AppendUint32(b, uint32(len(field))+1), field...)
}

func cutField(b []byte) (field, rest []byte) {
	n := binary.LittleEndian.Uint32(b)
	if n == 0 {
		return nil, b[4:]
	}
	return b[4 : n+3 : n+3], b[n+3:]
}
