package sst

import (
	"bytes"
	"encoding/binary"
	"slices"
	"sort"
	"sync"

	"github.com/dgraph-io/badger/v4/y"
	"github.com/klauspost/compress/snappy"
)

// Deleted is the bit of Row.Meta for a delete.
const Deleted = 1

// Row is one version of a key.
type Row struct {
	Key []byte
	y.ValueStruct
}

// Cursor goes through the rows of a table within a range of keys. The versions of a key come from
// the newest to the oldest, unless it goes in reverse.
type Cursor struct {
	Row // valid until the next call

	table     *Table
	low, high []byte
	isReverse bool

	page    *page
	group   int // of page
	ownPage page
	raw     []byte // of the last read
	rawAt   uint32
	ahead   uint32 // how many bytes the next read may take, if it needs less
	plain   []byte // for a block that was compressed

	block         int
	rows, offsets []byte // of the block
	next          int    // row
}

// largeRead is the size to which the reads of a cursor grow.
const largeRead = 256 << 10

// smallRead is the most that Advise asks for, unless a block is larger.
const smallRead = 16 << 10

var cursors = sync.Pool{New: func() any { return new(Cursor) }}

// NewCursor returns a cursor, on which Seek or Advise must be called first.
func NewCursor() *Cursor { return cursors.Get().(*Cursor) }

// Close lets another reader use the cursor's buffers.
func (c *Cursor) Close() {
	if c.reset(nil, nil, nil, false); max(cap(c.raw), cap(c.plain)) <= 4*largeRead {
		cursors.Put(c)
	}
}

func (c *Cursor) reset(t *Table, low, high []byte, isReverse bool) {
	c.table, c.low, c.high, c.isReverse = t, low, high, isReverse
	c.page, c.raw, c.ahead = nil, c.raw[:0], smallRead
}

// Seek goes to the rows of a table with low <= key < high. A nil high means no end, unless it goes
// in reverse. The bounds must not change while the cursor is used.
func (c *Cursor) Seek(t *Table, low, high []byte, isReverse bool) error {
	c.reset(t, low, high, isReverse)
	key := low
	if isReverse {
		key = high
	}
	block, err := c.find(key)
	if c.ahead = 0; err == nil {
		err = c.enter(block)
	}
	if err != nil {
		return err
	}
	c.next = sort.Search(len(c.offsets)/4, func(i int) bool {
		shared, own, _ := c.split(i)
		if len(own) < versionSize {
			return bytes.Compare(shared[:len(shared)+len(own)-versionSize], key) >= 0
		}
		return compareJoined(shared, own[:len(own)-versionSize], key) >= 0
	})
	if isReverse {
		c.next--
	}
	return nil
}

// Advise makes the system read the first rows of a range into the page cache. If their part of the
// index is on disk and it must not wait, it does so for that part, and reports false.
func (c *Cursor) Advise(t *Table, low, high []byte, mayWait bool) (isBegun bool) {
	if g := &t.groups[t.groupOf(low)]; !mayWait && g.page.Load() == nil {
		adviseNeed(t.file, int64(g.at), int64(g.size))
		return false
	}
	c.reset(t, low, high, false)
	if block, err := c.find(low); err == nil { // else the read has the error
		from, to := c.span(block % groupSize)
		adviseNeed(t.file, int64(from), int64(to-from))
	}
	return true
}

const versionSize = 8

// split returns the two parts of a row's key, and its value.
func (c *Cursor) split(i int) (shared, own, value []byte) {
	b := c.rows
	if 4*i+4 < len(c.offsets) {
		b = b[:binary.NativeEndian.Uint32(c.offsets[4*i+4:])]
	}
	b = b[binary.NativeEndian.Uint32(c.offsets[4*i:]):]
	end := 4 + int(binary.NativeEndian.Uint16(b[2:]))
	return c.rows[4:][:binary.NativeEndian.Uint16(b)], b[4:end], b[end:]
}

// Next sets Row, and reports whether there was another one.
func (c *Cursor) Next() (bool, error) {
	if c.next < 0 || 4*c.next >= len(c.offsets) {
		if ok, err := c.nextBlock(); !ok {
			return false, err
		}
	}
	shared, own, value := c.split(c.next)
	key := append(append(c.Key[:0], shared...), own...)
	c.Decode(value)
	if c.Key, c.Version = y.ParseKey(key), y.ParseTs(key); c.isReverse {
		c.next--
		return bytes.Compare(c.Key, c.low) >= 0, nil
	}
	c.next++
	return c.high == nil || bytes.Compare(c.Key, c.high) < 0, nil
}

func (c *Cursor) nextBlock() (bool, error) {
	block := c.block + 1
	if c.isReverse {
		block -= 2
	}
	if block < 0 || block == c.table.blocks {
		return false, nil
	}
	if err := c.turnTo(block/groupSize, false); err != nil || c.isBeyond(block%groupSize) {
		return false, err
	}
	err := c.enter(block)
	if c.next = 0; c.isReverse {
		c.next = len(c.offsets)/4 - 1
	}
	return err == nil, err
}

// isBeyond reports whether a block of the page begins after the range.
func (c *Cursor) isBeyond(i int) bool { return c.high != nil && c.page.compare(i, c.high) >= 0 }

// span returns what to read for a block of the page, with some of those that the cursor needs next.
func (c *Cursor) span(i int) (from, to uint32) {
	p, end := c.page, i+1
	for c.isReverse && i > 0 && p.at[end]-p.at[i-1] <= c.ahead && p.compare(i, c.low) >= 0 {
		i--
	}
	for !c.isReverse && end < p.blocks && p.at[end+1]-p.at[i] <= c.ahead && !c.isBeyond(end) {
		end++
	}
	return p.at[i], p.at[end]
}

// enter reads and checks a block.
func (c *Cursor) enter(block int) (err error) {
	if err := c.turnTo(block/groupSize, false); err != nil {
		return err
	}
	t, i := c.table, block%groupSize
	at, end := c.page.at[i], c.page.at[i+1]
	if at < c.rawAt || end > c.rawAt+uint32(len(c.raw)) {
		from, to := c.span(i)
		read := (*Table).read
		if c.ahead == 0 {
			read = (*Table).readAndCount
		}
		if c.raw, err = read(t, c.raw, int64(from), int(to-from)); err != nil {
			return err
		}
		if c.ahead == largeRead && c.isReverse {
			adviseNeed(t.file, max(0, int64(from)-2*largeRead), 2*largeRead)
		} else if c.ahead == largeRead {
			adviseNeed(t.file, int64(to), 2*largeRead)
		}
		c.rawAt, c.ahead = from, min(max(2*c.ahead, smallRead/2), largeRead)
	}
	b := c.raw[at-c.rawAt : end-c.rawAt]
	if t.isCompressed {
		// Snappy does not shrink anything to a 32nd. A wrong length must not allocate gigabytes.
		n, err := snappy.DecodedLen(b)
		if err != nil || n/32 > len(b) {
			return t.damaged("a block")
		}
		c.plain = slices.Grow(c.plain[:0], n)[:n]
		if b, err = snappy.Decode(c.plain, b); err != nil {
			return t.damaged("a block")
		}
	}
	b, sum := cutLast(b)
	if !hasSum(b, sum) {
		return t.damaged("a block")
	}
	n := len(b) - 4
	rows := n - 4*int(binary.BigEndian.Uint32(b[n:]))
	c.block, c.rows, c.offsets = block, b[:rows], b[rows:n]
	return nil
}
