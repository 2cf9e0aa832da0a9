package buffer

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/packed"
	"github.com/kolkstreams/kolk/internal/state"
)

// joinChanges has the records of the open transaction, in order of arrival.
type joinChanges struct {
	list  []joinChange
	sent  int   // number of records that Flush has written
	bytes int64 // memory of the records
	// logged has the records that are written to the changelog but not stored: their value is null,
	// or they are too old. It is nil if there are none.
	logged *joinPart
}

type joinChange struct {
	part *joinPart
	ref  packed.Ref
}

// name returns the name of the row.
func (c joinChange) name() []byte {
	name, _ := splitJoinRow(c.part.Row(c.ref))
	return name
}

// joinSizes counts the rows that the backend does not have yet.
type joinSizes struct {
	rows  int64
	bytes int64 // of the committed ones
}

// change adds a row to the open transaction.
func (s *Join) change(p *joinPart, ref packed.Ref) {
	const size = 24 // of a joinChange, and of the row's place in the table
	if p != s.open.logged {
		s.unsaved.rows++
	}
	s.open.list = append(s.open.list, joinChange{p, ref})
	s.open.bytes += int64(p.Row(ref).Size()) + size
}

// log adds a record to the open transaction that is not stored. A nil value is null.
func (s *Join) log(key, value []byte, at int64, number uint32) {
	if s.open.logged == nil {
		s.open.logged = newJoinPart(0, false)
	}
	ref, row := s.open.logged.Add(key, joinSuffix+len(value))
	fillJoinRow(row, value, at, number)
	if value == nil {
		row.Set(nullRow)
	}
	s.change(s.open.logged, ref)
}

// Flush implements state.Live. It writes every record, in the order of arrival.
func (s *Join) Flush(write func(key, value []byte, at int64) error) error {
	s.check()
	for o := &s.open; o.sent < len(o.list); o.sent++ {
		c := o.list[o.sent]
		row := c.part.Row(c.ref)
		name, value := splitJoinRow(row)
		if row.Has(nullRow) {
			value = nil
		}
		at, _ := parseSuffix(name)
		if err := write(name, value, at); err != nil {
			return err
		}
	}
	return nil
}

// Committed implements state.Live.
func (s *Join) Committed() {
	s.check()
	if n := len(s.open.list) - s.open.sent; n > 0 {
		s.Fail("commit: %d records were added after the last flush", n)
	}
	for _, c := range s.open.list {
		if c.part != s.open.logged {
			c.part.Mark(c.ref, pendingRow, openRow)
			s.unsaved.bytes += int64(c.part.Row(c.ref).Size())
		}
	}
	s.settle()
	s.purge()
	s.account()
}

// settle makes the present state the one to which a Rollback returns.
func (s *Join) settle() {
	s.clock.Commit()
	s.numbers.committed = s.numbers.last
	clear(s.open.list)
	s.open = joinChanges{list: s.open.list[:0]}
}

// Rollback implements state.Live.
func (s *Join) Rollback() {
	if s.broken != nil {
		return
	}
	// In this order, the rows of a key follow each other as in its list. So a million of them are
	// removed in one pass.
	slices.SortFunc(s.open.list, func(a, b joinChange) int { return bytes.Compare(b.name(), a.name()) })
	for _, c := range s.open.list {
		if c.part != s.open.logged {
			s.remove(c.part, c.ref)
		}
	}
	s.clock.Rollback()
	s.numbers.last = s.numbers.committed
	s.settle()
	s.account()
}

func (s *Join) remove(p *joinPart, ref packed.Ref) {
	s.forget(p.Row(ref))
	p.remove(ref)
}

// forget must be called before a row leaves memory, and when the backend has got the row.
func (s *Join) forget(row packed.Row) {
	if row.Has(unsavedRow) {
		s.unsaved.rows--
	}
	if row.Has(pendingRow | frozenRow) {
		s.unsaved.bytes -= int64(row.Size())
	}
}

// purge frees the parts that had expired completely at the last commit. Their pending rows are
// never written to the backend.
func (s *Join) purge() {
	if !s.clock.IsRead() {
		return
	}
	first := max(0, s.clock.CommittedHorizon())
	n := 0
	for n < len(s.parts) {
		p := s.parts[n]
		if p.start > first-s.width && s.clock.Number(p.start) >= s.clock.Number(first) {
			break
		}
		p.Each(false, func(_ packed.Ref, row packed.Row) {
			s.expired++
			s.forget(row)
		})
		n++
	}
	if n > 0 {
		s.parts = slices.Delete(s.parts, 0, n)
		s.partners = nil // they may be rows of these parts
	}
}

// Freeze implements state.Live. It returns only the observed time and the last number;
// FreezeSegments returns the rows.
func (s *Join) Freeze() []state.Batch {
	s.check()
	n := &s.numbers
	if len(s.batches) > 0 {
		return nil
	}
	s.load()
	s.purge()
	s.drop = s.clock.Expired()
	for _, p := range s.parts {
		s.freeze(p)
	}
	for _, b := range s.batches {
		slices.SortFunc(b.Rows, func(a, b state.Row) int { return bytes.Compare(a.Key, b.Key) })
	}
	at, isNew := s.clock.Take()
	if n.frozen = n.committed; !isNew && n.frozen == n.saved {
		return nil
	}
	return []state.Batch{{
		Slot: s.env.Slot + 1, Rows: []state.Row{{Key: observedKey, Value: encodeObserved(at, n.frozen)}},
	}}
}

// freeze adds the pending rows of a part to the batch of their segment.
func (s *Join) freeze(p *joinPart) {
	b := state.SegmentBatch{Segment: s.clock.Segment(s.clock.Number(p.start))}
	last := len(s.batches) - 1
	isNew := last < 0 || s.batches[last].Segment != b.Segment
	if !isNew {
		b = s.batches[last]
	}
	b.Rows = slices.Grow(b.Rows, p.Pinned())
	p.Each(true, func(ref packed.Ref, row packed.Row) {
		if row.Has(pendingRow) {
			p.Mark(ref, frozenRow, pendingRow)
			name, value := splitJoinRow(row)
			b.Rows = append(b.Rows, state.Row{Key: name, Value: value, Known: !row.Has(loggedRow), Was: -1})
		}
	})
	switch {
	case !isNew:
		s.batches[last] = b
	case len(b.Rows) > 0:
		s.batches = append(s.batches, b)
	}
}

// FreezeSegments implements state.SegmentedLive.
func (s *Join) FreezeSegments() ([]state.SegmentBatch, []state.Segment) {
	s.check()
	return s.batches, s.drop
}

// Applied implements state.Live.
func (s *Join) Applied() {
	s.check()
	for _, p := range s.parts {
		p.isLarge = false
		p.Each(true, func(ref packed.Ref, row packed.Row) {
			if row.Has(frozenRow) {
				s.forget(row)
				p.Mark(ref, 0, frozenRow|loggedRow)
			}
		})
	}
	s.batches, s.drop = nil, nil
	s.clock.Applied()
	s.numbers.saved = s.numbers.frozen
	s.purge()
	s.account()
	s.evict()
}

// evict frees memory while the stores exceed their budget, the oldest rows first.
func (s *Join) evict() {
	for _, p := range s.parts {
		if s.env.Budget.Over() <= 0 {
			return
		}
		if p.Count() > p.Pinned() {
			s.keepUnsaved(p)
			s.partners = nil
			s.account()
		}
	}
}

// keepUnsaved frees the rows of a part that the backend has. A table is freed as a whole, so the
// rows that came during the checkpoint move to a new one.
func (s *Join) keepUnsaved(p *joinPart) {
	old := *p
	if *p = *newJoinPart(p.start, true); old.Pinned() == 0 {
		return
	}
	move := func(row packed.Row, marks packed.Marks) packed.Ref {
		name, value := splitJoinRow(row)
		at, number := parseSuffix(name)
		ref := p.insert(row.Key(), value, at, number)
		if row.Has(loggedRow) {
			marks |= loggedRow
		}
		p.Mark(ref, marks, 0)
		return ref
	}
	old.Each(true, func(_ packed.Ref, row packed.Row) {
		if row.Has(pendingRow) {
			move(row, pendingRow)
		}
	})
	for i, c := range s.open.list {
		if c.part == p {
			s.open.list[i].ref = move(old.Row(c.ref), openRow)
		}
	}
}

// Restore implements state.Live.
func (s *Join) Restore(name, value []byte, _ int64) error {
	s.load()
	key, at, number, err := parseJoinName(name)
	if err != nil {
		return err
	}
	s.numbers.last, s.numbers.committed, s.numbers.isRestored = number, number, true
	if value == nil || at < s.clock.Horizon() {
		return nil
	}
	if err := state.CheckRow(name, value); err != nil {
		return err
	}
	s.clock.Restore(at)
	// After a restart Kafka Streams counts from 1 again, so a name can come twice.
	if p, old := s.lookup(key, at, number); old != 0 {
		s.remove(p, old)
	}
	p, ref := s.insert(key, value, at, number, pendingRow|loggedRow)
	s.unsaved.rows++
	s.unsaved.bytes += int64(p.Row(ref).Size())
	s.purge()
	return nil
}

// Load implements state.Live.
func (s *Join) Load(to state.Loader, name, value []byte, _ int64) error {
	s.check()
	loader, ok := to.(state.SegmentLoader)
	if !ok {
		return fmt.Errorf("the bulk loader %T has no segments", to)
	}
	_, at, number, err := parseJoinName(name)
	if err != nil {
		return err
	}
	n := &s.numbers
	isFirst := !n.isRestored
	n.last, n.committed, n.isRestored = number, number, true
	// The backend gets a number up to ahead larger than the last one, so that not every record
	// needs a Put. The numbers in between may stay unused.
	const ahead = 1 << 10
	put := isFirst || number > n.reserved || n.reserved-number > ahead
	if put {
		n.reserved = min(number+ahead, maxNumber)
	}
	isKept := value != nil && at >= s.clock.Horizon()
	if isKept && s.clock.Advance(at) {
		put = true
	}
	if put {
		n.saved = n.reserved
		if err := to.Put(s.env.Slot+1, observedKey, encodeObserved(s.clock.Latest(), n.reserved)); err != nil {
			return err
		}
	}
	if !isKept {
		return nil
	}
	return loader.PutSegment(s.clock.Segment(s.clock.Number(at)), name, value)
}

// Stats implements state.Live.
func (s *Join) Stats() state.Stats {
	rows, size := s.env.Backend.Count(s.env.Slot)
	pending := s.unsaved.bytes
	return state.Stats{Entries: rows + s.unsaved.rows, Bytes: size + pending, Dirty: s.open.bytes, Pending: pending,
		Held: pending + pending/4, Memory: s.share.Held, Expired: s.expired} // a quarter for the places in the tables
}
