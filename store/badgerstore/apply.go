package badgerstore

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/dgraph-io/badger/v4"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/sst"
)

// atomicRows is the maximum number of rows of a checkpoint that is a single Badger transaction. For
// so few rows, a transaction is also the cheapest way to write them.
const atomicRows = 1000

// Apply writes the batches and data as one checkpoint. Reads do not see it before Switch.
func (s *Store) Apply(batches []state.Batch, data []byte) error {
	return s.ApplySegments(batches, nil, nil, data)
}

// ApplySegments is like Apply, and also drops segments and writes rows of segments.
func (s *Store) ApplySegments(
	batches []state.Batch, segments []state.SegmentBatch, drop []state.Segment, data []byte,
) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	if s.failed != nil {
		return fmt.Errorf("apply a checkpoint in %s: %w", s.dir, s.failed)
	}
	err := state.CheckBatches(batches, segments)
	if err == nil {
		err = s.apply(batches, segments, drop, data)
	}
	if err == nil {
		s.shedIndexes()
		err = s.reclaim()
	}
	if err = s.cfg.verdict.note(err); err != nil {
		err = writeError(err)
		s.failed = fmt.Errorf("an earlier write failed, the store must be opened again: %w", err)
		return fmt.Errorf("apply a checkpoint in %s: %w", s.dir, err)
	}
	s.images.applied()
	return nil
}

// part is what a checkpoint changes in one store or segment.
type part struct {
	prefix []byte
	rows   []state.Row
	was    []int64   // for each row, the size of the row that it replaces, or -1 if there is none
	own    segmentID // the segment's own database; own.born is 0 if the rows are in the task's database
	create bool      // this checkpoint creates own
	purge  bool      // delete the rows that the task's database has under prefix
	move   bool      // and copy them to own
	purged int64     // number of rows to purge
}

// plan is a checkpoint that is not written yet.
type plan struct {
	rec   *record // the checkpoint's record
	parts []part
	gone  []segmentID // databases of the segments that this checkpoint drops
}

func (s *Store) apply(batches []state.Batch, segments []state.SegmentBatch, drop []state.Segment, data []byte) error {
	var all amount
	for _, b := range batches {
		all = all.plus(amountOf(b.Rows...))
	}
	for _, b := range segments {
		all = all.plus(amountOf(b.Rows...))
	}
	// Each row may be written three times: to the log, to a table, and to the next level.
	if err := s.makeRoom(3 * all.size); err != nil {
		return err
	}
	if err := s.cfg.fault("plan"); err != nil {
		return err
	}
	s.last++
	p := plan{rec: s.rec.next(s.last, data)}
	if err := s.plan(&p, batches, segments, drop); err != nil {
		return err
	}
	record := p.rec.encode()
	all = all.plus(amountOf(state.Row{Value: record}))
	atOnce := p.small(all.size, all.longest, s.db.Opts().MemTableSize) && !skipsMemtable(s.db, all)
	if atOnce {
		err := s.writeAtomically(p, record)
		if err != nil && !errors.Is(err, badger.ErrTxnTooBig) {
			return err
		}
		// The transaction may still be too big: small does not foresee purged rows with long keys.
		atOnce = err == nil
	}
	if !atOnce {
		if err := s.writeInParts(p, record); err != nil {
			return err
		}
	}
	s.finished(p.rec, p.gone)
	return s.cfg.fault("return")
}

// finished is called when the record is written. It makes rec the record of the last finished
// checkpoint. gone are the databases that the checkpoint no longer uses.
func (s *Store) finished(rec *record, gone []segmentID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rec = rec
	for _, id := range gone {
		s.views.dropped = append(s.views.dropped, dropped{id, rec.number})
	}
}

// inTask returns what the checkpoint writes to the task's database.
func (p plan) inTask() (a amount) {
	for _, pt := range p.parts {
		if pt.own.born == 0 {
			a = a.plus(amountOf(pt.rows...))
		}
		if pt.purge {
			a = a.plus(amount{size: pt.purged * rowOverhead}).plus(unknownKeys)
		}
	}
	return a
}

// inOwn returns what the checkpoint writes to the segment's own database.
func (pt part) inOwn() amount {
	if pt.move {
		return amountOf(pt.rows...).plus(unknownRows)
	}
	return amountOf(pt.rows...)
}

// plan looks up the rows that the checkpoint replaces, updates the counts, and decides which
// database each row goes to.
func (s *Store) plan(p *plan, batches []state.Batch, segments []state.SegmentBatch, drop []state.Segment) error {
	now := readAt(s.db, s.rec.number)
	for _, b := range batches {
		if len(b.Rows) == 0 {
			continue
		}
		pt := part{prefix: slotPrefix(nil, b.Slot), rows: b.Rows}
		c := p.rec.slots[b.Slot]
		var err error
		if pt.was, err = lookUp(now, pt.prefix, b.Rows, c.rows); err != nil {
			return damage(s.dir, "look up rows", err)
		}
		c.change(b.Rows, pt.was)
		p.rec.slots[b.Slot] = c
		p.parts = append(p.parts, pt)
	}
	purges := map[state.Segment]int64{}
	for _, seg := range drop {
		info, ok := p.rec.segment(seg)
		if !ok {
			continue
		}
		if info.born != 0 {
			p.gone = append(p.gone, info.id())
		} else {
			purges[seg] = info.rows
		}
		p.rec.set(segmentInfo{Segment: seg})
	}
	for _, b := range segments {
		if len(b.Rows) == 0 {
			continue
		}
		pt, err := s.planSegment(p, now, b, purges)
		if err != nil {
			return err
		}
		p.parts = append(p.parts, pt)
	}
	for seg, n := range purges {
		p.parts = append(p.parts, part{prefix: segmentPrefix(nil, seg), purge: true, purged: n})
	}
	// Badger inserts faster if neighbouring keys follow one another.
	slices.SortFunc(p.parts, func(a, b part) int { return bytes.Compare(a.prefix, b.prefix) })
	return nil
}

func (s *Store) planSegment(
	p *plan, now *readTxn, b state.SegmentBatch, purges map[state.Segment]int64,
) (part, error) {
	pt := part{prefix: segmentPrefix(nil, b.Segment), rows: b.Rows}
	pt.purged, pt.purge = purges[b.Segment]
	delete(purges, b.Segment)
	info, ok := p.rec.segment(b.Segment)
	switch {
	case !ok: // new, or dropped by this checkpoint
		pt.was = slices.Repeat([]int64{-1}, len(b.Rows))
	case info.born == 0:
		var err error
		if pt.was, err = lookUp(now, pt.prefix, b.Rows, info.rows); err != nil {
			return pt, damage(s.dir, "look up rows of a segment", err)
		}
	default:
		d, err := s.segs.acquire(info.id(), false)
		if err != nil {
			return pt, err
		}
		defer s.segs.release(d)
		pt.was, err = lookUp(readAt(d.db, s.rec.number), pt.prefix, b.Rows, info.rows)
		if err != nil {
			return pt, damage(s.segs.path(info.id()), "look up rows of a segment", err)
		}
	}
	before := info.rows
	info.change(b.Rows, pt.was)
	switch {
	case info.rows == 0 && info.born != 0:
		p.gone = append(p.gone, info.id())
		pt.rows, pt.was = nil, nil
	case info.born != 0:
		pt.own = info.id()
	case info.rows >= s.cfg.segmentRows || info.bytes >= s.cfg.segmentBytes:
		info.born = p.rec.number
		pt.own, pt.create = info.id(), true
		if before > 0 {
			pt.purge, pt.move, pt.purged = true, true, before
		}
	}
	p.rec.set(info)
	return pt, nil
}

// change updates the count for rows that are written. was has the size of each replaced row, or -1.
func (c *count) change(rows []state.Row, was []int64) {
	for i, r := range rows {
		if was[i] >= 0 {
			c.rows--
			c.bytes -= was[i]
		}
		if r.Value != nil {
			c.rows++
			c.bytes += int64(len(r.Key) + len(r.Value))
		}
	}
}

// small reports whether the checkpoint fits into one transaction.
func (p plan) small(size, longest, memtable int64) bool {
	n := int64(0)
	for _, pt := range p.parts {
		if pt.own.born != 0 {
			return false
		}
		n += int64(len(pt.rows)) + pt.purged
		size += pt.purged * (state.MaxKey / 64)
	}
	return n <= atomicRows && size < memtable/10 && longest <= 1<<20
}

// sink writes a row to one database. A nil value deletes the row. The key and the value must not
// change until the checkpoint is written.
type sink func(key, value []byte) error

// writeAtomically writes the rows and the record in one transaction.
func (s *Store) writeAtomically(p plan, record []byte) error {
	txn := s.db.NewTransactionAt(p.rec.number, true)
	defer txn.Discard()
	set := func(key, value []byte) error {
		if value == nil {
			return txn.Delete(key)
		}
		return txn.Set(key, value)
	}
	for _, pt := range p.parts {
		if err := s.emit(pt, set, nil); err != nil {
			return err
		}
	}
	if err := txn.Set(recordKey, record); err != nil {
		return err
	}
	if err := s.cfg.fault("transaction"); err != nil {
		return err
	}
	return writeTo(s.db, func() error { return txn.CommitAt(p.rec.number, nil) })
}

// writeInParts writes the rows to their databases. When all rows are written, it writes the record,
// which makes the checkpoint valid.
func (s *Store) writeInParts(p plan, record []byte) error {
	if err := s.cfg.fault("rows"); err != nil {
		return err
	}
	err := s.write(s.db, p.rec.number, p.inTask(), func(task sink) error {
		for _, pt := range p.parts {
			if pt.own.born == 0 {
				if err := s.emit(pt, task, nil); err != nil {
					return err
				}
				continue
			}
			if pt.create {
				if err := s.cfg.fault("make a segment"); err != nil {
					return err
				}
			}
			d, err := s.segs.acquire(pt.own, pt.create)
			if err != nil {
				return err
			}
			delete(s.reclaimed.lean, pt.own)
			err = s.write(d.db, p.rec.number, pt.inOwn(), func(own sink) error { return s.emit(pt, own, task) })
			s.segs.release(d)
			if err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	if err := s.cfg.fault("record"); err != nil {
		return err
	}
	return s.writeRecord(p.rec.number, record)
}

// emit writes the part's rows. to is the sink of the database that they belong to. If this is a
// segment's own database, task is the sink of the task's database: it gets the deletes of the rows
// that move.
func (s *Store) emit(pt part, to, task sink) error {
	var arena []byte
	full := func(key []byte) []byte {
		if n := len(pt.prefix) + len(key); cap(arena)-len(arena) < n {
			arena = make([]byte, 0, max(n, 16<<10))
		}
		at := len(arena)
		arena = append(append(arena, pt.prefix...), key...)
		return arena[at:len(arena):len(arena)]
	}
	if pt.purge {
		if err := s.purge(pt, full, to, task); err != nil {
			return err
		}
	}
	for i, r := range pt.rows {
		if r.Value == nil && (pt.was[i] < 0 || pt.create) {
			continue
		}
		if err := to(full(r.Key), r.Value); err != nil {
			return err
		}
	}
	return nil
}

// purge deletes the rows that the task's database has under the part's prefix. If pt.move is set,
// it also copies them to the segment's own database. It skips the rows that emit writes to the same
// database, because a key must not have two rows of one version.
func (s *Store) purge(pt part, full func([]byte) []byte, to, task sink) error {
	if task == nil {
		task = to
	}
	next := 0
	var failed error
	before := readAt(s.db, s.rec.number)
	err := scanRows(before, pt.prefix, nil, nil, false, func(key []byte, r *sst.Row) bool {
		for next < len(pt.rows) && bytes.Compare(pt.rows[next].Key, key) < 0 {
			next++
		}
		mine := next < len(pt.rows) && bytes.Equal(pt.rows[next].Key, key)
		if mine && pt.own.born == 0 && (pt.rows[next].Value != nil || pt.was[next] >= 0) {
			return true
		}
		k := full(key)
		if pt.move && !mine {
			var value []byte
			if value, failed = before.valueOf(r); failed == nil {
				failed = to(k, append([]byte{}, value...))
			} else {
				failed = damage(s.dir, "read a row of a segment", failed)
			}
		}
		if failed == nil {
			failed = task(k, nil)
		}
		return failed == nil
	})
	if err != nil {
		return damage(s.dir, "read the rows of a segment", err)
	}
	return failed
}

// lookUp returns, for each row, the size of the row that it replaces: the bytes of key and value,
// or -1 if there is none. stored is the number of rows in the database with this prefix.
func lookUp(txn *readTxn, prefix []byte, rows []state.Row, stored int64) ([]int64, error) {
	was := make([]int64, len(rows))
	unknown := 0
	for i, r := range rows {
		was[i] = -1
		if r.Known {
			was[i] = max(r.Was, -1)
		} else {
			unknown++
		}
	}
	if unknown == 0 || stored == 0 {
		return was, nil
	}
	if int64(unknown) > stored/10 {
		return was, mergeRows(txn, prefix, rows, was)
	}
	key, buffer := bytes.Clone(prefix), []byte(nil)
	const ahead = 64 // rows whose reads overlap, after a wait for the disk
	begun, waits := 0, txn.waits()
	for i, r := range rows {
		if r.Known {
			continue
		}
		if now := txn.waits(); i >= begun && now != waits {
			waits, begun = now, min(i+ahead, len(rows))
			adviseRows(txn, prefix, rows[i:begun])
		}
		key = append(key[:len(prefix)], r.Key...)
		value, ok, err := get(txn, key, buffer[:0])
		if err != nil {
			return nil, err
		}
		if buffer = value; ok {
			was[i] = int64(len(r.Key) + len(value))
		}
	}
	return was, nil
}

// mergeRows looks up the rows by iterating over the stored rows and the given ones side by side.
// This is cheaper than a lookup of each row if the given rows are more than a tenth of the stored
// ones.
func mergeRows(txn *readTxn, prefix []byte, rows []state.Row, was []int64) error {
	end := successor(rows[len(rows)-1].Key)
	next := 0
	var failed error
	err := scanRows(txn, prefix, rows[0].Key, end, false, func(key []byte, r *sst.Row) bool {
		order := -1
		for next < len(rows) {
			if order = bytes.Compare(rows[next].Key, key); order >= 0 {
				break
			}
			next++
		}
		if order != 0 || rows[next].Known {
			return next < len(rows)
		}
		var value []byte
		value, failed = txn.valueOf(r)
		was[next] = int64(len(key) + len(value))
		return failed == nil
	})
	return errors.Join(err, failed)
}
