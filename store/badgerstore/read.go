package badgerstore

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dgraph-io/badger/v4"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/sst"
)

// view is the state that reads see. It is immutable.
type view struct {
	rec    *record
	counts map[uint16]count // by slot. Stores ask for them often, and there can be thousands of segments
	txn    *readTxn         // reads at version rec.number; nil if there is nothing to read
	err    error            // returned by every read
}

// views has the view that reads see now, and what older views still need.
type views struct {
	current atomic.Pointer[view]
	pins    map[uint64]int // snapshots, by the number of their checkpoint
	dropped []dropped      // databases of dropped segments, which a view may still read
	reads   sync.RWMutex   // held by reads of snapshots; Close waits for them
	closing atomic.Bool    // Close was called
}

// newView returns a view of the checkpoint that rec describes.
func newView(db *badger.DB, rec *record) *view {
	return &view{rec: rec, counts: rec.counts(), txn: readAt(db, rec.number)}
}

// get appends the value of a key to dst. ok is false if there is no row with this key.
func get(txn *readTxn, key, dst []byte) (_ []byte, ok bool, err error) {
	v, err := txn.newest(key, dst)
	if err != nil || !isRow(v) || isGone(v) {
		return dst, false, err
	}
	if v.Meta&inValueLog == 0 {
		return v.Value, true, nil
	}
	value, err := txn.appendLogged(dst, key, v.Value[len(dst):])
	return value, err == nil, err
}

// reader reads the rows of a view.
type reader struct {
	*view
	s *Store
}

func (s *Store) reader() reader { return reader{s.views.current.Load(), s} }

// Get appends the value of a row to dst. It returns false if there is no such row.
func (s *Store) Get(slot uint16, key, dst []byte) ([]byte, bool, error) {
	value, ok, err := s.reader().Get(slot, key, dst)
	return value, ok, s.cfg.verdict.note(err)
}

// GetSegment is like Get, for a row of a segment.
func (s *Store) GetSegment(seg state.Segment, key, dst []byte) (value []byte, ok bool, err error) {
	value, ok, err = s.reader().GetSegment(seg, key, dst)
	return value, ok, s.cfg.verdict.note(err)
}

// Scan calls visit for the rows of a store with from <= key < to, until visit returns false. See
// state.Backend for the details.
func (s *Store) Scan(slot uint16, from, to []byte, reverse bool, visit func(key, value []byte) bool) error {
	return s.cfg.verdict.note(s.reader().Scan(slot, from, to, reverse, visit))
}

// ScanSegment is like Scan, for the rows of a segment.
func (s *Store) ScanSegment(
	seg state.Segment, from, to []byte, reverse bool, visit func(key, value []byte) bool,
) error {
	return s.cfg.verdict.note(s.reader().ScanSegment(seg, from, to, reverse, visit))
}

// Segments returns the numbers of a store's segments in ascending order.
func (s *Store) Segments(slot uint16) []int64 { return s.reader().Segments(slot) }

func (v reader) Get(slot uint16, key, dst []byte) ([]byte, bool, error) {
	if v.err != nil || v.txn == nil || v.rec.slots[slot].rows == 0 {
		return dst, false, v.err
	}
	var buf [64]byte
	return v.got(slotPrefix(buf[:0], slot), key, dst, v.txn)
}

func (v reader) got(prefix, key, dst []byte, txn *readTxn) ([]byte, bool, error) {
	value, ok, err := get(txn, append(prefix, key...), dst)
	if err != nil {
		return dst, false, damage(v.s.dir, fmt.Sprintf("get a row as of checkpoint %d", v.rec.number), err)
	}
	return value, ok, nil
}

func (v reader) GetSegment(seg state.Segment, key, dst []byte) (value []byte, ok bool, err error) {
	value = dst
	var buf [64]byte
	err = v.inSegment(seg, func(txn *readTxn) error {
		var err error
		value, ok, err = v.got(segmentPrefix(buf[:0], seg), key, dst, txn)
		return err
	})
	return value, ok, err
}

// inSegment calls do with a transaction on the database that has the segment's rows. It does not
// call do if the segment does not exist.
func (v reader) inSegment(seg state.Segment, do func(*readTxn) error) error {
	if v.err != nil || v.txn == nil {
		return v.err
	}
	info, ok := v.rec.segment(seg)
	if !ok {
		return nil
	}
	if info.born == 0 {
		return do(v.txn)
	}
	d, err := v.s.segs.acquire(info.id(), false)
	if err != nil {
		return err
	}
	defer v.s.segs.release(d)
	return do(readAt(d.db, v.rec.number))
}

func (v reader) Scan(slot uint16, from, to []byte, reverse bool, visit func(key, value []byte) bool) error {
	if v.err != nil || v.txn == nil || v.rec.slots[slot].rows == 0 {
		return v.err
	}
	return v.scanned(scan(v.txn, slotPrefix(nil, slot), from, to, reverse, visit))
}

func (v reader) ScanSegment(
	seg state.Segment, from, to []byte, reverse bool, visit func(key, value []byte) bool,
) error {
	return v.inSegment(seg, func(txn *readTxn) error {
		return v.scanned(scan(txn, segmentPrefix(nil, seg), from, to, reverse, visit))
	})
}

func (v reader) scanned(err error) error {
	if err != nil {
		return damage(v.s.dir, fmt.Sprintf("scan as of checkpoint %d", v.rec.number), err)
	}
	return nil
}

// scan calls visit for the rows whose keys have the prefix. It passes the keys without the prefix.
func scan(txn *readTxn, prefix, from, to []byte, reverse bool, visit func(key, value []byte) bool) error {
	var failed error
	err := scanRows(txn, prefix, from, to, reverse, func(key []byte, r *sst.Row) bool {
		var value []byte
		value, failed = txn.valueOf(r)
		return failed == nil && visit(key, value)
	})
	return errors.Join(err, failed)
}

// scanRows is like scan, but does not read the value log.
func scanRows(txn *readTxn, prefix, from, to []byte, reverse bool, visit func([]byte, *sst.Row) bool) error {
	r := keyRange{low: slices.Concat(prefix, from), high: slices.Concat(prefix, to), isReverse: reverse}
	if to == nil {
		r.high = prefixEnd(prefix)
	}
	if bytes.Compare(r.low, r.high) >= 0 {
		return nil
	}
	return txn.each(r, func(r *sst.Row) bool {
		return !isRow(r.ValueStruct) || isGone(r.ValueStruct) || visit(r.Key[len(prefix):], r)
	})
}

// Count returns the number of rows of a store, and their size in bytes. Both include the segments.
func (s *Store) Count(slot uint16) (rows, bytes int64) {
	c := s.views.current.Load().counts[slot]
	return c.rows, c.bytes
}

func (v reader) Segments(slot uint16) []int64 {
	rec := v.rec
	var list []int64
	i, _ := rec.find(state.Segment{Slot: slot, Number: -1 << 63})
	for ; i < len(rec.segments) && rec.segments[i].Slot == slot; i++ {
		list = append(list, rec.segments[i].Number)
	}
	return list
}

// Data returns the data that the caller passed to the last finished checkpoint.
func (s *Store) Data() []byte { return s.rec.data }

// Switch makes the last Apply visible to reads. In the background, it removes the databases of
// dropped segments that no read uses any more.
func (s *Store) Switch() {
	s.mu.Lock()
	defer s.mu.Unlock()
	v := s.views.current.Load()
	if v.err != nil || v.txn == nil || v.rec == s.rec {
		return
	}
	s.views.current.Store(newView(s.db, s.rec))
	oldest := s.oldest()
	discard(s.db, oldest)
	s.segs.setDiscard(oldest)
	var gone []segmentID
	s.views.dropped = slices.DeleteFunc(s.views.dropped, func(d dropped) bool {
		if d.number <= oldest {
			gone = append(gone, d.segmentID)
		}
		return d.number <= oldest
	})
	if len(gone) > 0 {
		s.background.Go(func() {
			for _, id := range gone {
				s.segs.remove(id)
			}
		})
	}
}
