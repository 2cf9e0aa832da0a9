package memstore

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/tidwall/btree"

	"github.com/kolkstreams/kolk/internal/state"
)

// ErrClosed is the error of a Store that was closed, or whose Disk was opened again.
var ErrClosed = errors.New("memory store is closed")

// Disk keeps the checkpoints of a Store, as a disk does. The checkpoints remain when the Store is
// given up without Close, as in a crash.
type Disk struct {
	mu    sync.Mutex
	image *image
	owner *Store // the only store that may write
	fault func(step string) error
}

// NewDisk returns an empty disk.
func NewDisk() *Disk { return &Disk{image: &image{}} }

// Open returns a Store with the rows and the data of the last finished checkpoint. A Store that was
// opened before can no longer write, like a process that has lost its lock.
func (d *Disk) Open() *Store {
	d.mu.Lock()
	defer d.mu.Unlock()
	s := &Store{disk: d, view: d.image}
	d.owner = s
	return s
}

// Fault sets a function that is called before each step of a write, with "rows" and then with
// "record". The function is called once more with "return", when everything is written but the
// caller does not know this yet. If the function returns an error, the write ends there with this
// error. Fault(nil) removes the function.
func (d *Disk) Fault(at func(step string) error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.fault = at
}

// Store is a state.SegmentedBackend whose rows are in memory.
type Store struct {
	disk   *Disk
	view   *image // the rows that reads see
	failed error  // the error of every further write
}

var _ state.SegmentedBackend = (*Store)(nil)

// New returns a Store on a disk of its own. The rows are lost with the Store.
func New() *Store { return NewDisk().Open() }

// image holds all rows as of a checkpoint. It is never changed.
type image struct {
	stores   map[uint16]*rows
	segments map[state.Segment]*rows
	data     []byte
}

func (m *image) next(data []byte) *image {
	n := &image{
		stores:   make(map[uint16]*rows, len(m.stores)),
		segments: make(map[state.Segment]*rows, len(m.segments)),
		data:     bytes.Clone(data),
	}
	if data != nil && n.data == nil {
		n.data = []byte{}
	}
	maps.Copy(n.stores, m.stores)
	maps.Copy(n.segments, m.segments)
	return n
}

// An image is also a state.Snapshot: see Store for what its methods do.

func (m *image) Get(slot uint16, key, dst []byte) ([]byte, bool, error) {
	return m.stores[slot].get(key, dst)
}

func (m *image) Scan(slot uint16, from, to []byte, reverse bool, visit func(key, value []byte) bool) error {
	m.stores[slot].scan(from, to, reverse, visit)
	return nil
}

func (m *image) GetSegment(seg state.Segment, key, dst []byte) ([]byte, bool, error) {
	return m.segments[seg].get(key, dst)
}

func (m *image) ScanSegment(
	seg state.Segment, from, to []byte, reverse bool, visit func(key, value []byte) bool,
) error {
	m.segments[seg].scan(from, to, reverse, visit)
	return nil
}

func (m *image) Segments(slot uint16) []int64 {
	var list []int64
	for seg := range m.segments {
		if seg.Slot == slot {
			list = append(list, seg.Number)
		}
	}
	slices.Sort(list)
	return list
}

func (m *image) Release() {} // the garbage collector frees the rows

type item struct{ key, value []byte }

func less(a, b item) bool { return bytes.Compare(a.key, b.key) < 0 }

// rows holds the rows of one slot or segment. Copying a tree also changes the original tree. So
// readers have a tree of their own, which is never copied.
type rows struct {
	write *btree.BTreeG[item]
	read  *btree.BTreeG[item]
	bytes int64
}

func (r *rows) len() int64 {
	if r == nil {
		return 0
	}
	return int64(r.read.Len())
}

// writable returns a copy of r that may be changed. r may be nil.
func (r *rows) writable() *rows {
	if r == nil {
		return &rows{write: btree.NewBTreeGOptions(less, btree.Options{NoLocks: true})}
	}
	return &rows{write: r.write.Copy(), bytes: r.bytes}
}

// set copies a row into the tree for writes. A nil value deletes.
func (r *rows) set(key, value []byte) {
	var old item
	var had bool
	if value == nil {
		old, had = r.write.Delete(item{key: key})
	} else {
		one := append(append(make([]byte, 0, len(key)+len(value)), key...), value...)
		old, had = r.write.Set(item{key: one[:len(key):len(key)], value: one[len(key):]})
		r.bytes += int64(len(one))
	}
	if had {
		r.bytes -= int64(len(old.key) + len(old.value))
	}
}

// apply returns a copy of r with the given changes. r may be nil.
func (r *rows) apply(changes []state.Row) *rows {
	n := r.writable()
	for _, c := range changes {
		n.set(c.Key, c.Value)
	}
	n.read = n.write.Copy()
	return n
}

func (r *rows) get(key, dst []byte) ([]byte, bool, error) {
	if r == nil {
		return dst, false, nil
	}
	it, ok := r.read.Get(item{key: key})
	if !ok {
		return dst, false, nil
	}
	return append(dst, it.value...), true, nil
}

func (r *rows) scan(from, to []byte, reverse bool, visit func(key, value []byte) bool) {
	if r == nil {
		return
	}
	if !reverse {
		r.read.Ascend(item{key: from}, func(it item) bool {
			return (to == nil || bytes.Compare(it.key, to) < 0) && visit(it.key, it.value)
		})
		return
	}
	each := func(it item) bool {
		if to != nil && bytes.Compare(it.key, to) >= 0 {
			return true // to itself is not part of the range
		}
		return bytes.Compare(it.key, from) >= 0 && visit(it.key, it.value)
	}
	if to == nil {
		r.read.Reverse(each)
	} else {
		r.read.Descend(item{key: to}, each)
	}
}

// Data returns the data of the last finished checkpoint.
func (s *Store) Data() []byte {
	s.disk.mu.Lock()
	defer s.disk.mu.Unlock()
	return s.disk.image.data
}

// Get appends the row's value to dst.
func (s *Store) Get(slot uint16, key, dst []byte) ([]byte, bool, error) {
	return s.view.Get(slot, key, dst)
}

// Scan visits a range of a store's rows.
func (s *Store) Scan(slot uint16, from, to []byte, reverse bool, visit func(key, value []byte) bool) error {
	return s.view.Scan(slot, from, to, reverse, visit)
}

// GetSegment appends the value of a segment's row to dst.
func (s *Store) GetSegment(seg state.Segment, key, dst []byte) ([]byte, bool, error) {
	return s.view.GetSegment(seg, key, dst)
}

// ScanSegment visits a range of a segment's rows.
func (s *Store) ScanSegment(
	seg state.Segment, from, to []byte, reverse bool, visit func(key, value []byte) bool,
) error {
	return s.view.ScanSegment(seg, from, to, reverse, visit)
}

// Segments returns the numbers of a slot's segments in ascending order.
func (s *Store) Segments(slot uint16) []int64 { return s.view.Segments(slot) }

// Snapshot returns the rows that reads see now.
func (s *Store) Snapshot() state.Snapshot { return s.view }

// Count returns the number of rows of a slot, segments included, and the size of their keys and
// values.
func (s *Store) Count(slot uint16) (n, size int64) {
	if r := s.view.stores[slot]; r != nil {
		n, size = r.len(), r.bytes
	}
	for seg, r := range s.view.segments {
		if seg.Slot == slot {
			n, size = n+r.len(), size+r.bytes
		}
	}
	return n, size
}

// Apply writes the batches as a checkpoint. It copies the rows' bytes.
func (s *Store) Apply(batches []state.Batch, data []byte) error {
	return s.ApplySegments(batches, nil, nil, data)
}

// ApplySegments is like Apply, but first drops segments, and also writes rows to segments.
func (s *Store) ApplySegments(
	batches []state.Batch, segments []state.SegmentBatch, drop []state.Segment, data []byte,
) error {
	if err := state.CheckBatches(batches, segments); err != nil {
		return s.fail(fmt.Errorf("apply a checkpoint in memory: %w", err))
	}
	return s.write(func(old *image) *image {
		m := old.next(data)
		for _, b := range batches {
			m.stores[b.Slot] = m.stores[b.Slot].apply(b.Rows)
		}
		for _, seg := range drop {
			delete(m.segments, seg)
		}
		for _, b := range segments {
			r := m.segments[b.Segment].apply(b.Rows)
			if r.len() == 0 {
				delete(m.segments, b.Segment)
			} else {
				m.segments[b.Segment] = r
			}
		}
		return m
	})
}

// write replaces the disk's image. Before each step it calls the function that was set with Fault.
func (s *Store) write(change func(*image) *image) error {
	d := s.disk
	d.mu.Lock()
	defer d.mu.Unlock()
	if s.failed != nil {
		return s.failed
	}
	if d.owner != s {
		return s.fail(ErrClosed)
	}
	step := func(name string) error {
		if d.fault == nil {
			return nil
		}
		if err := d.fault(name); err != nil {
			return s.fail(fmt.Errorf("write a checkpoint in memory, before %q: %w", name, err))
		}
		return nil
	}
	if err := step("rows"); err != nil {
		return err
	}
	m := change(d.image)
	if err := step("record"); err != nil {
		return err
	}
	d.image = m
	return step("return")
}

func (s *Store) fail(err error) error {
	s.failed = err
	return err
}

// Switch makes reads see the last checkpoint.
func (s *Store) Switch() {
	s.disk.mu.Lock()
	defer s.disk.mu.Unlock()
	if s.disk.owner == s {
		s.view = s.disk.image
	}
}

// Close closes the store. A later write fails with ErrClosed.
func (s *Store) Close(bool) error {
	s.disk.mu.Lock()
	defer s.disk.mu.Unlock()
	if s.disk.owner == s {
		s.disk.owner = nil
	}
	s.view = &image{}
	return nil
}
