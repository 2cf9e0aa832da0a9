package scratch

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/maphash"
	"iter"
	"os"
	"sort"
	"sync/atomic"

	"github.com/dgraph-io/ristretto/v2/z"

	"github.com/kolkstreams/kolk/internal/state/extsort"
)

// run is a mapped file of rows in ascending order. Each page of rows is followed by their offsets
// and by a hash table, so neither the writer nor a reader has an index of all rows on the heap.
type run struct {
	path  string
	data  []byte
	rows  int
	pages []int // where the offsets of each page begin
	views atomic.Int32
}

// A slot of a hash table has 16 bits of the hash, and the row's number in the page plus one.
const pageRows, offsetSize, slotSize, slotsPerRow = 1 << 15, 8, 4, 2

var seed = maphash.MakeSeed()

func firstSlot(hash uint64, slots int) int { return int(hash >> 32 * uint64(slots) >> 32) }

func (r *run) length() int { return r.rows }

func (r *run) row(i int) (key, value []byte) {
	row := extsort.Row(r.data[binary.NativeEndian.Uint64(r.data[r.pages[i/pageRows]+i%pageRows*offsetSize:]):])
	return row.Key(), row[:row.Size():row.Size()].Value()
}

// get returns nil and true for a delete.
func (r *run) get(key []byte, hash uint64) (value []byte, ok bool) {
	page := sort.Search(len(r.pages)-1, func(p int) bool {
		first, _ := r.row((p + 1) * pageRows)
		return bytes.Compare(first, key) > 0
	})
	rows := min(pageRows, r.rows-page*pageRows)
	table, slots := r.data[r.pages[page]+rows*offsetSize:], rows*slotsPerRow
	for i := firstSlot(hash, slots); ; i = (i + 1) % slots {
		slot := binary.NativeEndian.Uint32(table[i*slotSize:])
		if slot == 0 {
			return nil, false
		}
		if uint16(slot>>16) == uint16(hash) {
			if k, v := r.row(page*pageRows + int(uint16(slot)) - 1); bytes.Equal(k, key) {
				return v, true
			}
		}
	}
}

// appendRun writes rows to a new run, unless there are none.
func appendRun(runs []*run, dir string, rows iter.Seq2[[]byte, []byte]) ([]*run, error) {
	f, err := os.CreateTemp(dir, "run")
	if err != nil {
		return nil, writeError(err)
	}
	r := &run{path: f.Name()}
	size, err := r.write(bufio.NewWriterSize(f, 128<<10), rows)
	if err == nil && size > 0 {
		r.data, err = z.Mmap(f, false, int64(size))
	}
	if err = errors.Join(err, f.Close()); err != nil || size == 0 {
		r.remove()
		return runs, writeError(err)
	}
	return append(runs, r), nil
}

func writeError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("write temporary state: %w; set TMPDIR to a directory with more room", err)
}

func (r *run) write(w *bufio.Writer, rows iter.Seq2[[]byte, []byte]) (size int, _ error) {
	var row, index []byte
	var hashes []uint64
	endPage := func() {
		slots := len(hashes) * slotsPerRow
		index = append(index, make([]byte, slots*slotSize)...)
		table := index[len(hashes)*offsetSize:]
		for n, hash := range hashes {
			i := firstSlot(hash, slots)
			for binary.NativeEndian.Uint32(table[i*slotSize:]) != 0 {
				i = (i + 1) % slots
			}
			binary.NativeEndian.PutUint32(table[i*slotSize:], uint32(hash)<<16|uint32(n+1))
		}
		_, _ = w.Write(index) // w keeps its error
		r.pages, r.rows, size = append(r.pages, size), r.rows+len(hashes), size+len(index)
		index, hashes = index[:0], hashes[:0]
	}
	for key, value := range rows {
		if len(hashes) == pageRows {
			endPage()
		}
		index, hashes = binary.NativeEndian.AppendUint64(index, uint64(size)), append(hashes, maphash.Bytes(seed, key))
		row = extsort.AppendRow(row[:0], nil, key, value)
		if _, err := w.Write(row); err != nil {
			return 0, err
		}
		size += len(row)
	}
	endPage()
	return size, w.Flush()
}

// remove frees the file. If that fails, the file goes with its directory.
func (r *run) remove() {
	if r.data != nil {
		_ = z.Munmap(r.data)
	}
	r.data = nil
	_ = os.Remove(r.path)
}
