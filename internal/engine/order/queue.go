package order

import "math"

// Queue sorts the fetched records of one partition of a repartition topic. The records of each
// writer are in order already, or fall into a few runs that are, so it only merges runs. Beyond its
// memory it uses scratch files: the earliest record may be the last of a long backlog.
//
// After an error, only Reset may be called.
type Queue struct {
	cursor  Cursor
	section int64     // of the last record that was pushed
	writers []*writer // by number; nil before the first record
	// newest is the least of writer.newest, among so many writers. It is found anew after a push.
	newest struct {
		time    int64
		writers int
		isKnown bool
	}
	// stampless has the records without a stamp, and behind those that the cursor had passed when they
	// came. These go first, by offset, which keeps the cursor exact.
	stampless, behind run
	heads             byHead // the runs with records, except behind
	first             int64  // the least offset of all records
	count, inexact    int
	hasUnsorted       bool // since the queue was last empty
	blocks            blocks
	peeked            [][]byte // see Peek
}

// NewQueue returns an empty queue that keeps scratch files in a directory. An empty name means that
// for temporary files.
func NewQueue(dir string) *Queue { return &Queue{blocks: blocks{dir: dir, most: defaultMemory}} }

// Reset drops all records and files. The records from the committed offset on must be pushed next.
func (q *Queue) Reset(committed Cursor) {
	q.blocks.close()
	committed.Last.section = 0
	*q = Queue{cursor: committed, blocks: q.blocks}
}

// SetMemory sets how many bytes of records stay in memory.
func (q *Queue) SetMemory(bytes int) { q.blocks.most = bytes }

// Cursor returns what a commit stores beside the first offset that is not done.
func (q *Queue) Cursor() Cursor { return q.cursor }

// Len returns the number of records.
func (q *Queue) Len() int { return q.count }

// Bytes returns the size of the records in memory, and of those in files.
func (q *Queue) Bytes() (inMemory, inFiles int) { return q.blocks.inMemory, q.blocks.inFiles }

// First returns the least offset of the records. There must be one.
func (q *Queue) First() int64 { return q.first }

// IsExact reports whether no record is Inexact.
func (q *Queue) IsExact() bool { return q.inexact == 0 }

// AppendFirsts appends the least offset of the Unsorted records of each writer, or math.MaxInt64.
func (q *Queue) AppendFirsts(firsts []int64) []int64 {
	for _, w := range q.writers {
		first := int64(math.MaxInt64)
		if q.behind.count > 0 { // it has records of any writer
			first = q.behind.head.At
		}
		for i := 0; w != nil && i < w.used; i++ {
			if r := w.unsorted[i]; r.count > 0 {
				first = min(first, r.head.At)
			}
		}
		firsts = append(firsts, first)
	}
	return firsts
}

// HasAll reports whether there is a record of each of the writers 0 to n-1. No record that is yet
// to be pushed then comes before the head, unless it is Unsorted.
func (q *Queue) HasAll(n int) bool {
	return len(q.writers) == n && len(q.heads) == n && q.stampless.count == 0 && !q.hasUnsorted
}

// IsPassedByAll is HasAll for n writers whose places go back by up to disorder ms: each has written
// a record that is further ahead of the head than that. There must be a head.
func (q *Queue) IsPassedByAll(n int, disorder int64) bool {
	x := &q.newest
	if !x.isKnown {
		x.time, x.writers, x.isKnown = math.MaxInt64, 0, true
		for _, w := range q.writers {
			if w != nil && w.hasUnsorted {
				x.time, x.writers = min(x.time, w.newest), x.writers+1
			}
		}
	}
	return n > 0 && x.writers == n && q.stampless.count == 0 && q.headRun().head.Time < x.time-disorder
}

// Push adds the next record of the partition, unless an earlier owner has done it. s is nil if it
// has no stamp. Push copies the payload.
func (q *Queue) Push(offset int64, s *Stamp, payload []byte) error {
	if s == nil {
		q.section++
		return q.add(&q.stampless, &Entry{Stamp: Unordered(), At: offset, section: q.section}, payload)
	}
	e, w := Entry{Stamp: *s, At: offset, section: q.section}, q.writerOf(s.Writer)
	r, last, hasCursor := &w.inOrder, &q.cursor.Last, q.cursor.Seen > 0
	switch {
	case s.Flags&Unsorted != 0:
		r = w.runFor(&e)
		q.hasUnsorted, q.newest.isKnown = true, false
	case r.count > 0:
		e.follow(&r.last)
	case hasCursor && last.Writer == e.Writer && last.At < offset && last.Flags&Unsorted == 0:
		e.follow(last) // else a new owner would take a raised record for done
	}
	if hasCursor && e.compare(last) <= 0 {
		if offset < q.cursor.Seen {
			return nil
		}
		r = &q.behind
		e.Flags |= Inexact
	}
	return q.add(r, &e, payload)
}

func (q *Queue) writerOf(number int32) *writer {
	for int(number) >= len(q.writers) {
		q.writers = append(q.writers, nil)
	}
	if q.writers[number] == nil {
		q.writers[number] = new(writer)
	}
	return q.writers[number]
}

func (q *Queue) add(r *run, e *Entry, payload []byte) error {
	if err := r.push(&q.blocks, e, payload, max(len(q.writers), len(q.heads))); err != nil {
		return err
	}
	if r.count == 1 && r != &q.behind {
		q.heads.push(r)
	}
	if q.count == 0 || e.At < q.first {
		q.first = e.At
	}
	q.count++
	if e.Flags&Inexact != 0 {
		q.inexact++
	}
	return nil
}

func (q *Queue) headRun() *run {
	if q.behind.count > 0 {
		return &q.behind
	}
	return q.heads[0]
}

// Head returns the first record. There must be one. The entry is valid until the queue changes, and
// the payload for good.
func (q *Queue) Head() (e *Entry, payload []byte) {
	r := q.headRun()
	return &r.head, r.payload
}

// IsOverdue reports whether the head gains nothing by waiting: the cursor has passed it, or it must
// go before a record without a stamp.
func (q *Queue) IsOverdue() bool { return q.behind.count > 0 || q.stampless.count > 0 }

// Pop removes the head, and moves the cursor past it. All records before Cursor.Seen must have been
// pushed, or the cursor could pass one that is not done.
func (q *Queue) Pop() error {
	r := q.headRun()
	offset := r.head.At
	q.cursor.Seen = max(q.cursor.Seen, offset+1)
	if r != &q.behind {
		q.cursor.Last = r.head
		q.cursor.Last.Waited = 0 // a stored cursor has none
	}
	q.count--
	if len(q.peeked) > 0 {
		q.peeked[0] = nil
		q.peeked = q.peeked[1:]
	}
	if r.head.Flags&Inexact != 0 {
		q.inexact--
	}
	if err := r.pop(&q.blocks); err != nil {
		return err
	}
	switch {
	case r == &q.behind:
	case r.count == 0:
		q.heads.pop()
	default:
		q.heads.fixFirst()
	}
	if q.count == 0 {
		// The offset says it all now. An old cursor would keep an import of history from being sorted.
		q.cursor, q.hasUnsorted = Cursor{}, false
	} else if offset == q.first {
		q.findFirst()
	}
	return nil
}

func (q *Queue) findFirst() {
	q.first = math.MaxInt64
	if q.behind.count > 0 {
		q.first = q.behind.head.At
	}
	for _, r := range q.heads {
		q.first = min(q.first, r.head.At)
	}
}

// Truncate removes the records from an offset on, which the broker has lost.
func (q *Queue) Truncate(from int64) error {
	runs := append(q.heads, &q.behind)
	q.heads, q.count, q.inexact = nil, 0, 0
	q.cursor.Seen = min(q.cursor.Seen, from)
	q.newest.isKnown = false
	for _, w := range q.writers {
		if w != nil {
			w.hasUnsorted = false // its newest record may be lost
		}
	}
	for _, r := range runs {
		old := *r
		*r = run{}
		for old.count > 0 {
			if old.head.At < from {
				if err := q.add(r, &old.head, old.payload); err != nil {
					return err
				}
			} else if r == &q.stampless {
				q.section--
			}
			if err := old.pop(&q.blocks); err != nil {
				return err
			}
		}
	}
	return nil
}
