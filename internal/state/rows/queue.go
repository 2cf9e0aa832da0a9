package rows

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"
)

// Queue finds the earliest of those rows of a Table whose names begin with one byte and a time:
//
//	byte | time (8) | rest
//
// It keeps the first names in memory, so that the table is not searched for each row. So all these
// rows must be written with Set, and Reset must follow a rollback or a restore.
type Queue struct {
	// Bound is a time that no row is before. It is that of the first row after a call of First.
	Bound int64

	table    *Table
	from     []byte // what the names of the time 0 begin with
	pageSize int    // how many names are read at a time; memory has at most twice as many

	// names has all names before unread. Their indexes are in page, in order. The other buffers of
	// names are free, and their indexes follow the end of page, so a name costs no allocation.
	names  [][]byte
	page   []uint16
	unread []byte // nil if no row is left to read
}

// queueHead is the size of the byte and the time.
const queueHead = 1 + 8

// NewQueue returns a queue. zero is what its names of the time 0 begin with: a format for times
// before 1970 has the sign flipped.
func NewQueue(t *Table, zero []byte) *Queue {
	q := &Queue{table: t, from: zero[:queueHead], pageSize: 15 * firstPage} // four whole reads of Scan
	q.Reset()
	return q
}

// Reset forgets what was read.
func (q *Queue) Reset() { q.Bound, q.page, q.unread = math.MinInt64, q.page[:0], q.from[:1] }

// First returns the time and the name of the earliest row; the largest time and nil if there is
// none. The name is valid until a row is added or First returns another one.
func (q *Queue) First() (at int64, name []byte) {
	if at = math.MaxInt64; len(q.page) > 0 || q.unread != nil && q.read() {
		name = q.names[q.page[0]]
		at = q.timeOf(name)
	}
	q.Bound = at
	return at, name
}

func (q *Queue) timeOf(name []byte) int64 {
	return int64(binary.BigEndian.Uint64(name[1:]) ^ binary.BigEndian.Uint64(q.from[1:]))
}

// Backward yields the time and the name of each row, the latest first.
func (q *Queue) Backward(yield func(at int64, name []byte) bool) {
	q.table.Scan(q.from[:1], q.end(), true, func(f Found) bool { return yield(q.timeOf(f.Name), f.Name) })
}

// end returns the first name after those of the queue; nil if there is none.
func (q *Queue) end() []byte {
	if q.from[0] == 0xff {
		return nil
	}
	return []byte{q.from[0] + 1}
}

// read reads the next page, and reports whether it has a row.
func (q *Queue) read() bool {
	var unread []byte
	q.table.Scan(q.unread, q.end(), false, func(f Found) bool {
		if len(f.Name) < queueHead {
			q.table.Fail("the row %x does not have the layout of its store", f.Name)
		}
		if q.insert(len(q.page), f.Name); len(q.page) == q.pageSize {
			unread = append(bytes.Clone(f.Name), 0)
		}
		return unread == nil
	})
	q.unread = unread
	return len(q.page) > 0
}

// Set writes a row of the queue, as Table.Set does.
func (q *Queue) Set(name, value []byte, at int64) {
	if q.table.Set(name, value, at); q.unread != nil && bytes.Compare(name, q.unread) >= 0 {
		return
	}
	switch i, has := q.search(name); {
	case value != nil && !has:
		q.Bound = min(q.Bound, q.timeOf(name))
		if q.insert(i, name); len(q.page) > 2*q.pageSize {
			q.page, q.unread = q.page[:q.pageSize], bytes.Clone(q.names[q.page[q.pageSize]])
		}
	case value == nil && has:
		free := q.page[i]
		q.page = append(slices.Delete(q.page, i, i+1), free)[:len(q.page)-1]
	}
}

// search returns the place of a name in page. Most rows are added last and deleted first.
func (q *Queue) search(name []byte) (int, bool) {
	order := func(i uint16, name []byte) int { return bytes.Compare(q.names[i], name) }
	switch n := len(q.page); {
	case n == 0 || order(q.page[n-1], name) < 0:
		return n, false
	case order(q.page[0], name) == 0:
		return 0, true
	}
	return slices.BinarySearchFunc(q.page, name, order)
}

// insert puts a copy of a name at a place in page.
func (q *Queue) insert(i int, name []byte) {
	n := len(q.page)
	if n == len(q.names) {
		q.names, q.page = append(q.names, nil), append(q.page, uint16(n))[:n]
	}
	free := q.page[:n+1][n]
	q.names[free] = append(q.names[free][:0], name...)
	q.page = slices.Insert(q.page, i, free)
}
