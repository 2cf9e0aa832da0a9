// Package sst reads and writes the table files of Badger.
//
// Badger maps its tables. A row that is not in the page cache then costs the disk's whole
// read-ahead, and blocks a thread without Go's scheduler knowing. Badger also takes a damaged block
// for the end of its table. This package reads with pread, and checks each byte before it uses it.
//
//	table    block... index length checksum length
//	block    row... offset... count checksum length
//	row      shared(2) own(2) key value
//
// A key ends with its version, and shares its beginning with the first key of the block. The index
// is a flatbuffer with a Bloom filter, and with the place and the first key of each block. Readers
// only choose a block by that key, so Writer shortens it as far as the block before allows.
//
// Memory always has a key and 24 bytes for each 64 blocks of an open table. The rest of the index,
// and the filter, stay there once they were needed, as far as the budget allows.
//
// kolk also compacts with this package, since Badger's compactions hold whole tables in memory,
// and poll when idle. In return, kolk depends on this format and on some private fields of Badger.
package sst

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/dgraph-io/badger/v4/fb"
	"github.com/dgraph-io/badger/v4/y"

	"github.com/kolkstreams/kolk/internal/state"
)

// Shared is what the tables of a store have in common.
type Shared struct {
	Budget *state.Budget // for indexes and filters; may be nil
	Waits  atomic.Int64  // counts the seeks that have waited for the disk
	// IsTimed is set once the system has not told whether a read would wait.
	IsTimed atomic.Bool
}

// Table is an open table. Many goroutines may read it.
type Table struct {
	*Shared
	Rows, Deletes int64 // the second is a guess if Badger has written the table

	file         *os.File
	isCompressed bool
	blocks       int
	groups       []group
	firstKeys    []byte // of the groups
	index, bloom extent
	maxVersion   uint64
	filter       atomic.Pointer[y.Filter]
	isUsed       atomic.Bool // since the last Shed

	mu       sync.Mutex
	reserved int64 // -1 after Close
}

// extent is a part of the file, with the checksum that it had while the whole index was right.
type extent struct{ at, size, sum uint32 }

func checksum(b []byte) uint32 { return crc32.Checksum(b, y.CastagnoliCrcTable) }

// appendSum appends the pb.Checksum of content.
func appendSum(dst, content []byte) []byte {
	if n := checksum(content); n != 0 {
		return binary.AppendUvarint(append(dst, 2<<3), uint64(n))
	}
	return dst
}

func hasSum(content, sum []byte) bool {
	return len(content) > 0 && bytes.Equal(sum, appendSum(make([]byte, 0, 8), content))
}

// cutLast cuts off a part that is followed by its length. It returns nothing if that is wrong.
func cutLast(b []byte) (rest, part []byte) {
	n := int64(len(b)) - 4
	if n < 0 || int64(binary.BigEndian.Uint32(b[n:])) > n {
		return nil, nil
	}
	at := n - int64(binary.BigEndian.Uint32(b[n:]))
	return b[:at], b[at:n]
}

func (t *Table) damaged(part string) error {
	return fmt.Errorf("%s of table %s has a wrong checksum", part, t.file.Name())
}

// Open reads and checks the index of a table. The file stays the caller's.
func Open(f *os.File, size int64, isCompressed bool, shared *Shared) (*Table, error) {
	t, c := &Table{Shared: shared, file: f, isCompressed: isCompressed}, NewCursor()
	defer c.Close()
	adviseRandom(f)
	tail := make([]byte, min(size, 16))
	if _, err := t.read(tail, size-int64(len(tail)), len(tail)); err != nil {
		return nil, err
	}
	rest, sum := cutLast(tail)
	if len(rest) < 4 {
		return nil, t.damaged("the index")
	}
	n := int64(binary.BigEndian.Uint32(rest[len(rest)-4:]))
	at := size - int64(len(sum)) - 8 - n
	if at < 0 {
		return nil, t.damaged("the index")
	}
	var err error
	if c.raw, err = t.read(c.raw, at, int(n)); err != nil {
		return nil, err
	}
	if !hasSum(c.raw, sum) {
		return nil, t.damaged("the index")
	}
	t.index = extent{at: uint32(at), size: uint32(n)} // only its parts are read again
	index := fb.GetRootAsTableIndex(c.raw, 0)
	if filter := index.BloomFilterBytes(); len(filter) > 0 {
		t.bloom = t.extentOf(c.raw, filter)
	}
	t.blocks, t.maxVersion = index.OffsetsLength(), index.MaxVersion()
	t.Rows, t.Deletes = int64(index.KeyCount()), int64(min(index.StaleDataSize(), index.KeyCount()))
	t.findGroups(index, c.raw)
	t.firstKeys = bytes.Clone(t.firstKeys) // without the spare room of append
	t.reserve(int64(len(t.firstKeys)+len(t.groups)*int(unsafe.Sizeof(group{}))), Always)
	return t, nil
}

// extentOf returns the extent of a slice of the index.
func (t *Table) extentOf(index, part []byte) extent {
	return extent{t.index.at + uint32(cap(index)-cap(part)), uint32(len(part)), checksum(part)}
}

// read reads into the memory of buffer.
func (t *Table) read(buffer []byte, at int64, size int) ([]byte, error) {
	b := slices.Grow(buffer[:0], size)[:size]
	_, err := t.file.ReadAt(b, at)
	if err == io.EOF {
		err = fmt.Errorf("table %s is cut short", t.file.Name())
	}
	return b, err
}

func (t *Table) readExtent(buffer []byte, e extent) ([]byte, error) {
	b, err := t.read(buffer, int64(e.at), int(e.size))
	if err == nil && checksum(b) != e.sum {
		err = t.damaged("the index")
	}
	return b, err
}

// reserve takes memory from the budget, or gives it back. Its last part is left for the filters of
// the stores.
func (t *Table) reserve(size int64, need Need) bool {
	b := t.Budget
	most := b.Limit() + b.Limit()/4
	if need == Common {
		most += b.Limit() / 8
	}
	if need != Always && most > 0 && (b.Reserved()+size > most || need == Rare && b.IsDenied()) {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.reserved >= 0 {
		t.Budget.Charge(size)
		t.reserved += size
	}
	return t.reserved >= 0
}

// Shed lets go of the index if the budget is denied, or if it is short and nobody has looked for a
// key since the last call.
func (t *Table) Shed() {
	b, wasUsed := t.Budget, t.isUsed.Swap(false)
	if b.Limit() == 0 || !b.IsDenied() && (wasUsed || b.Reserved() < b.Limit()) {
		return
	}
	for i := range t.groups {
		if p := t.groups[i].page.Load(); p != nil && !p.stays && t.groups[i].page.CompareAndSwap(p, nil) {
			t.reserve(-p.size(), Always)
		}
	}
}

// Close gives the table's memory back to the budget. Reads that are under way may go on.
func (t *Table) Close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.Budget.Reserve(-max(t.reserved, 0))
	t.reserved = -1
}

// HasFilter reports whether the Bloom filter is in memory.
func (t *Table) HasFilter() bool { return t.filter.Load() != nil }

// MayHave reports whether the table may have a key with this y.Hash. It reads nothing.
func (t *Table) MayHave(hash uint32) bool {
	f := t.filter.Load()
	return f == nil || f.MayContain(hash)
}

// Need says how many look-ups a filter spares a read.
type Need int

// The needs of a filter.
const (
	Rare   Need = iota // those of keys that do not exist
	Common             // most of those within its range of keys
	Always             // most of all look-ups; the filter is kept beyond the budget too
)

// KeepFilter reads the Bloom filter into memory, if there is room for it.
func (t *Table) KeepFilter(need Need) error {
	if t.bloom.size == 0 || t.HasFilter() || !t.reserve(int64(t.bloom.size), need) {
		return nil
	}
	b, err := t.readExtent(nil, t.bloom)
	if err != nil || !t.filter.CompareAndSwap(nil, (*y.Filter)(&b)) {
		t.reserve(-int64(t.bloom.size), Always)
	}
	return err
}

// CheckEnd checks the last block, which Badger reads when it opens the table.
func (t *Table) CheckEnd() error {
	c := NewCursor()
	defer c.Close()
	c.reset(t, nil, nil, true)
	return c.enter(t.blocks - 1)
}

// Check checks all blocks.
func (t *Table) Check() (err error) {
	c := NewCursor()
	defer c.Close()
	c.reset(t, nil, nil, false)
	c.ahead = largeRead
	for i := 0; i < t.blocks && err == nil; i++ {
		err = c.enter(i)
	}
	return err
}
