// Package extsort sorts more rows than fit into memory.
package extsort

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
)

// Sorter sorts more rows than fit into memory. It writes sorted runs to files, and merges them at
// the end. While it writes one run, it takes the rows of the next. If a key is added several times,
// the last row wins.
type Sorter struct {
	Dir    string // for the runs; it is created if needed
	Memory int64  // for the rows
	// BeforeRun, if set, can refuse to write a run of about this size.
	BeforeRun func(bytes int64) error

	batch            // takes the rows
	full  batch      // is being written
	done  chan error // gets the result of the write; nil if there is none
	runs  []run
	made  int   // number of files created so far, for their names
	bytes int64 // size of all runs

	merge mergeProgress
}

// mergeProgress says how far the merge at the end is. Any goroutine may use it.
type mergeProgress struct{ taken, all atomic.Int64 }

// Progress returns the part of Rows that was taken, from 0 to 1. Any goroutine may call it.
func (s *Sorter) Progress() float64 {
	return float64(s.merge.taken.Load()) / float64(max(s.merge.all.Load(), 1))
}

// run is a sorted file. Once there are mostRuns runs of one level, they are merged into one run of
// the next level. Otherwise a merge might have too many files open.
type run struct {
	path  string
	level int
	rows  int64
	sums  runSums
}

const mergeRuns = 64

// mostRuns is mergeRuns, or more if Memory has room for their buffers. That spares a pass.
func (s *Sorter) mostRuns() int { return int(min(max(s.Memory>>17, mergeRuns), 4*mergeRuns)) }

// Add adds a row. Its key is prefix followed by key. A nil value is a delete.
func (s *Sorter) Add(prefix, key, value []byte) error {
	if n := len(prefix) + len(key); n > math.MaxUint16 {
		return fmt.Errorf("sort rows: a key has %d bytes, at most %d are possible", n, math.MaxUint16)
	}
	n := LengthsSize + len(prefix) + len(key) + len(value)
	used := int64(len(s.arena) + len(s.items)*itemSize)
	if used > 0 && used+int64(n+itemSize) > min(s.Memory, mostMemory)/2 {
		if err := s.flush(); err != nil {
			return err
		}
	}
	s.batch.add(prefix, key, value)
	return nil
}

// flush begins to write the rows in memory to a new run.
func (s *Sorter) flush() error {
	if err := s.wait(); err != nil {
		return err
	}
	s.batch, s.full = s.full, s.batch
	if s.arena == nil { // the next run will be as large as this one
		s.arena, s.items = make([]byte, 0, len(s.full.arena)), make([]sortItem, 0, len(s.full.items))
	}
	done := make(chan error, 1)
	s.done = done
	go func() {
		err := s.writeFull()
		s.full.empty()
		done <- err
	}()
	return nil
}

// wait waits for the end of the last flush.
func (s *Sorter) wait() error {
	if s.done == nil {
		return nil
	}
	err := <-s.done
	s.done = nil
	return err
}

// writeFull writes a run, and merges runs if there are too many.
func (s *Sorter) writeFull() error {
	s.full.sort()
	if err := s.write(0, &memoryRun{batch: &s.full}, int64(len(s.full.arena))); err != nil {
		return err
	}
	for {
		n := len(s.runs)
		level := s.runs[n-1].level
		first := n
		for first > 0 && s.runs[first-1].level == level {
			first--
		}
		if n-first < s.mostRuns() {
			return nil
		}
		if err := s.mergeInto(first, level+1); err != nil {
			return err
		}
	}
}

// mergeInto merges the runs from index first on into one run of the given level.
func (s *Sorter) mergeInto(first, level int) error {
	old := slices.Clone(s.runs[first:])
	m, err := openRuns(old)
	if err != nil {
		return err
	}
	s.runs = s.runs[:first]
	var size int64
	for _, r := range old {
		info, err := os.Stat(r.path)
		if err != nil {
			return errors.Join(err, m.Close())
		}
		size += info.Size()
	}
	if err := errors.Join(s.write(level, &m, size), m.Close()); err != nil {
		return err
	}
	for _, r := range old {
		if err := os.Remove(r.path); err != nil {
			return err
		}
	}
	s.bytes -= size
	return nil
}

// source returns rows in ascending order of key, each key once. After the last row it returns nil.
// A row is valid until the next call.
type source interface {
	Next() (Row, error)
}

// write writes the rows of a source to a new run. size is their approximate size in bytes.
func (s *Sorter) write(level int, from source, size int64) error {
	if s.BeforeRun != nil {
		if err := s.BeforeRun(size); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(s.Dir, 0o777); err != nil {
		return fmt.Errorf("sort rows: %w", err)
	}
	s.made++
	path := filepath.Join(s.Dir, fmt.Sprintf("run%06d", s.made))
	f, err := os.Create(path)
	if err != nil {
		return fmt.Errorf("sort rows: %w", err)
	}
	var sums runSums
	w := bufio.NewWriterSize(io.MultiWriter(f, &sums), 256<<10)
	var rows int64
	for {
		var row Row
		if row, err = from.Next(); row == nil || err != nil {
			break
		}
		if _, err = w.Write(row); err != nil {
			break
		}
		s.bytes += int64(len(row))
		rows++
	}
	if err := errors.Join(err, w.Flush(), f.Close()); err != nil {
		return fmt.Errorf("sort rows: write %s: %w", path, err)
	}
	s.runs = append(s.runs, run{path, level, rows, sums})
	return nil
}

// Size returns the approximate size of the rows in bytes.
func (s *Sorter) Size() (int64, error) {
	err := s.wait()
	return s.bytes + int64(len(s.arena)), err
}

// Rows returns all rows in ascending order of key. A delete is a row with a nil value.
func (s *Sorter) Rows() (Merged, error) {
	if err := s.wait(); err != nil {
		return Merged{}, err
	}
	s.full = batch{}
	s.sort()
	m, err := openRuns(s.runs)
	if err != nil {
		return m, err
	}
	if err := m.add(&memoryRun{batch: &s.batch}); err != nil {
		return m, errors.Join(err, m.Close())
	}
	all := int64(len(s.items))
	for _, r := range s.runs {
		all += r.rows
	}
	s.merge.all.Store(all)
	m.progress = &s.merge
	return m, nil
}

// Each visits Rows until the first error. key and value are valid during the call.
func (s *Sorter) Each(visit func(key, value []byte) error) error {
	rows, err := s.Rows()
	if err != nil {
		return err
	}
	defer rows.Close()
	for {
		row, err := rows.Next()
		if row == nil || err != nil {
			return err
		}
		if err := visit(row.Key(), row.Value()); err != nil {
			return err
		}
	}
}

// Discard removes the files and the rows in memory.
func (s *Sorter) Discard() error {
	_ = s.wait() // the rows are not needed any more
	s.batch, s.full, s.runs = batch{}, batch{}, nil
	return os.RemoveAll(s.Dir)
}

// fileRun returns the rows of a run. A merge has a row of each run in memory, so next leaves out
// values that are longer than the buffer.
type fileRun struct {
	f    *os.File
	r    *bufio.Reader
	rest int    // how many bytes of the last row r has still to pass
	long []byte // a row that is longer than the buffer, without its value
}

func (r *fileRun) Next() (Row, error) {
	row, err := r.read()
	if err != nil {
		return nil, fmt.Errorf("sort rows: read %s: %w", r.f.Name(), err)
	}
	return row, nil
}

func (r *fileRun) read() (Row, error) {
	if _, err := r.r.Discard(r.rest); err != nil {
		return nil, err
	}
	r.rest = 0
	lengths, err := r.r.Peek(LengthsSize)
	if err == io.EOF && len(lengths) == 0 {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	n := Row(lengths).Size()
	if n > r.r.Size() {
		begin := LengthsSize + int(binary.BigEndian.Uint16(lengths))
		r.long, r.rest = slices.Grow(r.long[:0], begin)[:begin], n-begin
		_, err := io.ReadFull(r.r, r.long)
		return r.long, err
	}
	row, err := r.r.Peek(n)
	r.rest = len(row)
	return row, err
}

// whole returns the last row with its value. It uses the buffer if next has left out the value.
func (r *fileRun) whole(row Row, buffer *[]byte) (Row, error) {
	n := row.Size()
	if len(row) == n {
		return row, nil
	}
	*buffer = append(slices.Grow((*buffer)[:0], n), row...)[:n]
	r.rest = 0
	if _, err := io.ReadFull(r.r, (*buffer)[len(row):]); err != nil {
		return nil, fmt.Errorf("sort rows: read %s: %w", r.f.Name(), err)
	}
	return *buffer, nil
}

// Merged merges sources. If several of them have a key, the source that was added last wins.
type Merged struct {
	heap  []*head // a heap with the smallest key on top; if keys are equal, the latest source
	files []*os.File
	last  []byte // key of the row that next has returned last
	given bool   // next has returned a row
	long  []byte // a row whose value fileRun.next has left out

	taken    int64          // rows taken from the sources
	progress *mergeProgress // is told from time to time; may be nil
}

type head struct {
	from  source
	order int
	row   Row
	key   []byte
}

// advance moves to the next row. It returns false if there is none.
func (h *head) advance() (bool, error) {
	var err error
	if h.row, err = h.from.Next(); h.row == nil || err != nil {
		return false, err
	}
	h.key = h.row.Key()
	return true, nil
}

func openRuns(runs []run) (Merged, error) {
	var m Merged
	buffer := min(256<<10, max(32<<10, (8<<20)/max(len(runs), 1)))
	for _, r := range runs {
		f, err := os.Open(r.path)
		if err == nil {
			m.files = append(m.files, f)
			err = m.add(&fileRun{f: f, r: bufio.NewReaderSize(&runReader{from: f, left: r.sums}, buffer)})
		}
		if err != nil {
			return m, errors.Join(fmt.Errorf("sort rows: %w", err), m.Close())
		}
	}
	return m, nil
}

// add adds a source. Its rows win over those of earlier sources.
func (m *Merged) add(from source) error {
	h := &head{from: from, order: len(m.heap)}
	for _, o := range m.heap {
		h.order = max(h.order, o.order+1)
	}
	if ok, err := h.advance(); !ok {
		return err
	}
	m.heap = append(m.heap, h)
	for i := len(m.heap) - 1; i > 0; {
		up := (i - 1) / 2
		if !m.less(i, up) {
			break
		}
		m.heap[i], m.heap[up] = m.heap[up], m.heap[i]
		i = up
	}
	return nil
}

func (m *Merged) less(a, b int) bool {
	if c := bytes.Compare(m.heap[a].key, m.heap[b].key); c != 0 {
		return c < 0
	}
	return m.heap[a].order > m.heap[b].order
}

// advance moves the source on top to its next row, and restores the order of the heap.
func (m *Merged) advance() error {
	if m.taken++; m.taken%1024 == 0 && m.progress != nil {
		m.progress.taken.Store(m.taken)
	}
	ok, err := m.heap[0].advance()
	if err != nil {
		return err
	}
	if !ok {
		n := len(m.heap) - 1
		m.heap[0] = m.heap[n]
		m.heap = m.heap[:n]
	}
	for i := 0; ; {
		small := i
		for c := 2*i + 1; c <= 2*i+2 && c < len(m.heap); c++ {
			if m.less(c, small) {
				small = c
			}
		}
		if small == i {
			return nil
		}
		m.heap[i], m.heap[small] = m.heap[small], m.heap[i]
		i = small
	}
}

// Next returns the next row, which is valid until the next call; nil after the last one.
func (m *Merged) Next() (Row, error) {
	// Skip the row that was returned last, and the older rows of its key.
	for m.given && len(m.heap) > 0 && bytes.Equal(m.heap[0].key, m.last) {
		if err := m.advance(); err != nil {
			return nil, err
		}
	}
	if len(m.heap) == 0 {
		return nil, nil
	}
	m.given = true
	m.last = append(m.last[:0], m.heap[0].key...)
	if r, ok := m.heap[0].from.(*fileRun); ok {
		return r.whole(m.heap[0].row, &m.long)
	}
	return m.heap[0].row, nil
}

// Close closes the files.
func (m *Merged) Close() error {
	var err error
	for _, f := range m.files {
		err = errors.Join(err, f.Close())
	}
	return err
}
