package badgerstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"hash/maphash"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/extsort"
)

// copies has copies of the rows that checkpoints have written lately, in files. A hash table in
// memory has the place of each copy, so Get finds a row with one read. Badger would search several
// tables for it, which takes five times as long.
//
// The oldest files are removed when the copies take about twice as much room as the rows. Rows
// without a copy are read from Badger. The next Open removes all copies.
//
// The table has one place for each 32-bit hash. If two keys have the same hash, only the key that
// was written last has a copy.
type copies struct {
	dir    string
	budget *state.Budget // the table reserves its memory here
	least  int64         // size of the smallest files
	logger *slog.Logger
	failed bool // the last checkpoint was not copied because of an error; only add uses this
	writer copyWriter
	ready  copied // what finished checkpoints have changed since the last publish; Store.mu guards it

	// Only the goroutine that calls Get and Switch uses the rest.
	slots  []uint64 // hash table with linear probing: the hash, and the place
	used   int      // number of slots in use
	isFull bool     // there is no memory for a larger table
	files  [copyFiles]*os.File
	oldest int // number of the oldest file
	next   int // number of the next file
	buf    [512]byte
	key    []byte // scratch space
}

// copyWriter writes copies. Only the goroutine that calls Apply uses it.
type copyWriter struct {
	isOn   bool
	file   *os.File
	number int     // of the next file
	sizes  []int64 // of all files, from the oldest to the current one
	total  int64   // sum of sizes
	block  []byte  // rows that are not in the file yet
	copied
}

// copied is what checkpoints change.
type copied struct {
	slots []uint64   // for the table
	files []*os.File // new files
	gone  int        // how many of the oldest files are to be removed
}

// A place has the number of the file, modulo copyFiles, and the offset in units of copyUnit bytes.
// Place 0 means that the row has no copy.
const (
	copyUnit   = 8
	copyBits   = 22
	copyFiles  = 1 << (32 - copyBits)
	largeFile  = 16 << 20 // files end at this size, and smaller ones at an eighth of all copies
	smallFile  = 2 << 20
	mostCopied = 4 << 10 // a longer value has no copy, because writing it twice costs too much
	copiesName = "copies"
)

var copySeed = maphash.MakeSeed()

// copySlot returns the slot of a key that has no copy. The key has its prefix.
func copySlot(key []byte) uint64 { return max(maphash.Bytes(copySeed, key)>>32, 1) << 32 }

// newCopies returns copies in a store's directory, or nil without Config.Budget. The methods of nil
// do nothing.
func newCopies(dir string, cfg Config) *copies {
	if cfg.Budget == nil {
		return nil
	}
	return &copies{dir: filepath.Join(dir, copiesName), budget: cfg.Budget, least: cfg.copyFile, logger: cfg.Logger}
}

// add copies the rows of a checkpoint. stored has the size of each slot's rows. The copies are not
// used before publish. The store works without copies, so add gives up all of them after an error.
func (c *copies) add(batches []state.Batch, stored map[uint16]count) {
	if c == nil {
		return
	}
	if c.budget.IsDenied() {
		c.forget()
		return
	}
	err := c.write(batches, stored)
	if err != nil {
		c.forget()
		if !c.failed {
			c.logger.Warn("rows cannot be copied; reads of rows that are not in memory take longer", "dir", c.dir, "error", err)
		}
	}
	c.failed = err != nil
}

// write writes the copies for add. While all rows fit into memory, nobody reads them from the disk,
// and write does nothing.
func (c *copies) write(batches []state.Batch, stored map[uint16]count) error {
	w := &c.writer
	if w.isOn = w.isOn || 2*c.budget.Used() > c.budget.Limit() && c.budget.Limit() > 0; !w.isOn {
		return nil
	}
	limit := 2 * c.least
	for _, s := range stored {
		limit += 2 * (s.bytes + s.rows*3*copyUnit)
	}
	var key []byte
	for _, b := range batches {
		if b.Slot&1 == 1 {
			continue // the second slot of a store is only scanned
		}
		for _, row := range b.Rows {
			key = append(slotPrefix(key[:0], b.Slot), row.Key...)
			x := copySlot(key)
			if row.Value != nil && len(row.Value) <= mostCopied {
				if w.file == nil || w.sizes[len(w.sizes)-1] >= min(max(limit/8, c.least), largeFile) {
					if err := w.nextFile(c.dir, limit); err != nil {
						return err
					}
				}
				x |= w.put(key, row.Value)
			}
			w.slots = append(w.slots, x)
			if len(w.block) >= 64<<10 {
				if err := w.flush(); err != nil {
					return err
				}
			}
		}
	}
	err := w.flush()
	w.block = nil // there can be hundreds of tasks
	return err
}

// finish hands the copies over to publish, because their checkpoint is finished. Store.mu is held.
func (c *copies) finish() {
	if c == nil {
		return
	}
	w := &c.writer
	c.ready.slots = append(c.ready.slots, w.slots...)
	c.ready.files = append(c.ready.files, w.files...)
	c.ready.gone += w.gone
	w.copied = copied{}
}

// put returns the place of the copy.
func (w *copyWriter) put(key, value []byte) uint64 {
	size := &w.sizes[len(w.sizes)-1]
	place := uint64(w.number-1)%copyFiles<<copyBits | uint64(*size/copyUnit)
	before := len(w.block)
	w.block = extsort.AppendRow(w.block, nil, key, value)
	w.block = binary.BigEndian.AppendUint32(w.block, checksum(w.block[before:]))
	for len(w.block)%copyUnit != 0 {
		w.block = append(w.block, 0)
	}
	n := int64(len(w.block) - before)
	*size, w.total = *size+n, w.total+n
	return place
}

func (w *copyWriter) flush() error {
	if len(w.block) == 0 {
		return nil
	}
	if _, err := w.file.Write(w.block); err != nil {
		return fmt.Errorf("copy rows: %w", err)
	}
	w.block = w.block[:0]
	return nil
}

// nextFile begins a file. It gives up the oldest ones if the others are larger than limit.
func (w *copyWriter) nextFile(dir string, limit int64) error {
	if err := w.flush(); err != nil {
		return err
	}
	for len(w.sizes) > 1 && w.total > limit || len(w.sizes) == copyFiles/4 {
		w.total -= w.sizes[0]
		w.sizes = w.sizes[1:]
		w.gone++
	}
	if len(w.files) == copyFiles/4 {
		return errors.New("copy rows: too many rows for one checkpoint")
	}
	err := os.MkdirAll(dir, 0o777)
	if err == nil {
		w.file, err = os.Create(copyName(dir, w.number))
	}
	if err != nil {
		return fmt.Errorf("copy rows: %w", err)
	}
	w.files = append(w.files, w.file)
	w.number++
	// No copy is at the beginning of a file, because place 0 has a meaning.
	w.block = append(w.block, make([]byte, copyUnit)...)
	w.sizes = append(w.sizes, copyUnit)
	w.total += copyUnit
	return nil
}

func copyName(dir string, number int) string { return filepath.Join(dir, strconv.Itoa(number)) }

// publish makes get find the copies of the last checkpoint, and no older ones of the same rows.
func (c *copies) publish() {
	if c == nil {
		return
	}
	c.isFull = false
	for _, f := range c.ready.files {
		// Places in files that are gone must not last until the number is used again.
		if c.next%(copyFiles/2) == 0 {
			c.sweep()
		}
		c.files[c.next%copyFiles] = f
		c.next++
	}
	for range c.ready.gone {
		c.removeOldest()
	}
	for _, x := range c.ready.slots {
		c.set(x)
	}
	c.ready = copied{}
	if c.oldest == c.next { // there are no files
		c.dropTable()
	}
}

// forget gives up all copies. It empties the files, so that their room on the disk is free at once.
// Get then finds no rows there, and the next publish removes the files.
func (c *copies) forget() {
	if c == nil {
		return
	}
	w := &c.writer
	for i := range w.sizes {
		_ = os.Truncate(copyName(c.dir, w.number-1-i), 0) // publish frees the room otherwise
	}
	w.slots, w.gone = nil, w.gone+len(w.sizes)
	w.file, w.sizes, w.total, w.block = nil, nil, 0, nil
}

// removeOldest removes a file. If this fails, the next Open removes it.
func (c *copies) removeOldest() {
	f := &c.files[c.oldest%copyFiles]
	(*f).Close()
	_ = os.Remove(copyName(c.dir, c.oldest))
	*f = nil
	c.oldest++
}

// find returns the index of the slot with the hash of x, or of the empty slot where it would be.
func (c *copies) find(x uint64) int {
	i := int(x >> 32 * uint64(len(c.slots)) >> 32)
	for c.slots[i] != 0 && c.slots[i]>>32 != x>>32 {
		if i++; i == len(c.slots) {
			i = 0
		}
	}
	return i
}

func (c *copies) set(x uint64) {
	if 5*(c.used+1) > 4*len(c.slots) && !c.isFull {
		c.resize()
	}
	if len(c.slots) == 0 {
		return
	}
	i := c.find(x)
	if c.slots[i] == 0 {
		if uint32(x) == 0 || c.isFull {
			return
		}
		c.used++
	}
	c.slots[i] = x
}

// resize makes the table fit the rows that have copies. If there is no memory for a larger table,
// it stays as large as it is.
func (c *copies) resize() {
	live := c.sweep()
	n := live*8/5 + 1024
	if more := int64(n-len(c.slots)) * 8; !c.mayTake(more) || !c.budget.Reserve(more) {
		n = len(c.slots)
		if c.isFull = 4*(live+1) > 3*n; c.isFull {
			return
		}
	}
	old := c.slots
	c.slots, c.used = make([]uint64, n), live
	for _, x := range old {
		if uint32(x) != 0 {
			c.slots[c.find(x)] = x
		}
	}
}

// sweep removes the places in files that are gone. It returns how many places are left.
func (c *copies) sweep() (live int) {
	for i, x := range c.slots {
		if c.has(x) {
			live++
		} else {
			c.slots[i] = x >> 32 << 32
		}
	}
	return live
}

// mayTake reports whether the table may take so much more memory. A part of the memory that can be
// reserved is left to the filters of the stores.
func (c *copies) mayTake(more int64) bool {
	return more <= 0 || c.budget.Reserved()+more <= c.budget.Limit()*5/4
}

// has reports whether a slot has the place of a copy that still exists.
func (c *copies) has(x uint64) bool { return uint32(x) != 0 && c.files[uint32(x)>>copyBits] != nil }

// get appends the value of a row to dst. It returns false if its copy is missing or damaged.
func (c *copies) get(slot uint16, key, dst []byte) ([]byte, bool) {
	if c == nil || c.used == 0 {
		return dst, false
	}
	c.key = append(slotPrefix(c.key[:0], slot), key...)
	x := c.slots[c.find(copySlot(c.key))]
	if !c.has(x) {
		return dst, false
	}
	f, at := c.files[uint32(x)>>copyBits], int64(x&(1<<copyBits-1))*copyUnit
	n, _ := f.ReadAt(c.buf[:], at) // the file may end before
	row := extsort.Row(c.buf[:n])
	if n < extsort.LengthsSize || row.Size() > extsort.LengthsSize+len(c.key)+mostCopied {
		return dst, false
	}
	if size := row.Size() + crc32.Size; size > n {
		row = make([]byte, size)
		if _, err := f.ReadAt(row, at); err != nil {
			return dst, false
		}
	}
	row, sum := row[:row.Size()], row[row.Size():]
	if checksum(row) != binary.BigEndian.Uint32(sum) || !bytes.Equal(row.Key(), c.key) {
		return dst, false
	}
	return append(dst, row.Value()...), true
}

// close removes the copies.
func (c *copies) close() {
	if c == nil {
		return
	}
	c.forget()
	c.finish()
	c.publish()
	c.dropTable()
}

func (c *copies) dropTable() {
	c.budget.Reserve(-int64(len(c.slots)) * 8)
	c.slots, c.used = nil, 0
}
