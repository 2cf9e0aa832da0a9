package rows

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/packed"
)

// Committed implements state.Live.
func (s *Join) Committed() {
	s.settle()
	s.Memory.Committed()
	s.clock.Commit()
	s.numbers.committed = s.numbers.last
	s.purge()
}

// Rollback implements state.Live.
func (s *Join) Rollback() {
	s.settle()
	s.Memory.Rollback()
	s.clock.Rollback()
	s.numbers.last = s.numbers.committed
}

// settle prepares the end of a transaction.
func (s *Join) settle() {
	for i := 0; s.logged != nil && i < len(s.open.list); i++ {
		c := &s.open.list[i]
		c.isOld = c.part == s.logged // so it is passed over
	}
	s.logged = nil
	s.partners = nil // they keep the chunks of their rows
	s.size.next = 0  // the oldest rows are the first to leave memory
}

// purge frees the parts that had expired completely at the last commit. Their pending rows are
// never written to the backend.
func (s *Join) purge() {
	if !s.clock.IsRead() {
		return
	}
	first := max(0, s.clock.CommittedHorizon())
	for len(s.parts) > 0 {
		p := s.parts[0]
		if p.last >= first {
			return
		}
		p.Each(true, func(_ packed.Ref, row packed.Row) {
			if row.Has(waits) {
				s.size.waiting -= int64(row.Size())
			}
			s.size.bytes -= s.committedSize(row) - s.rowSize(row.Key(), int(row.Link()))
			if row.Link() < 0 {
				s.size.rows--
			}
		})
		s.size.expired += int64(p.Rows())
		s.size.tables -= p.tables
		s.size.filters -= p.filter
		p.rest.Close()
		s.frozen = slices.DeleteFunc(s.frozen, func(f frozenRows) bool { return f.part == p })
		s.parts[0], s.parts = nil, s.parts[1:]
		s.account()
	}
}

// Freeze implements state.Live. It returns only the observed time and the last number;
// FreezeSegments returns the rows.
func (s *Join) Freeze() []state.Batch {
	s.Check()
	n := &s.numbers
	if len(s.batches) > 0 {
		return nil
	}
	s.load()
	s.purge()
	s.drop = s.clock.Expired()
	for _, p := range s.parts {
		rows, in := s.freeze(p), s.clock.Segment(s.clock.Number(p.number))
		if last := len(s.batches) - 1; last >= 0 && s.batches[last].Segment == in {
			s.batches[last].Rows = mergeRows(s.batches[last].Rows, rows)
		} else if len(rows) > 0 {
			s.batches = append(s.batches, state.SegmentBatch{Segment: in, Rows: slices.Clip(rows)})
		}
	}
	s.account()
	at, isNew := s.clock.Take()
	if n.frozen = n.committed; !isNew && n.frozen == n.saved {
		return nil
	}
	return []state.Batch{{
		Slot: s.env.Slot + 1, Rows: []state.Row{{Key: observedKey, Value: encodeObserved(at, n.frozen)}},
	}}
}

// mergeRows adds rows to others. All are ascending by key.
func mergeRows(to, rows []state.Row) []state.Row {
	i, j := len(to)-1, len(rows)-1
	for to = append(to, rows...); j >= 0; {
		if i >= 0 && bytes.Compare(to[i].Key, rows[j].Key) > 0 {
			to[i+j+1], i = to[i], i-1
		} else {
			to[i+j+1], j = rows[j], j-1
		}
	}
	return to
}

// FreezeSegments implements state.SegmentedLive.
func (s *Join) FreezeSegments() ([]state.SegmentBatch, []state.Segment) {
	s.Check()
	return s.batches, s.drop
}

// Applied implements state.Live. It frees rows, the oldest first, until the budget has room for the
// stores and for the filters of this one.
func (s *Join) Applied() {
	s.purge()
	s.size.next, s.partners = 0, nil
	s.Memory.Applied()
	s.batches, s.drop = nil, nil
	s.clock.Applied()
	s.numbers.saved = s.numbers.frozen
	clear(s.reads)
	isOver := func() bool { return s.env.Budget.Limit() > 0 && s.env.Budget.Over()+s.size.filters > 0 }
	for _, p := range s.parts {
		for keep := s.keeper(p); isOver() && p.Evict(keep); s.account() {
			s.measure(p)
		}
	}
}

// Restore implements state.Live.
func (s *Join) Restore(name, value []byte, _ int64) error {
	s.load()
	at, number, err := parseJoinName(name)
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
	p, ref := s.lookup(name)
	if ref == 0 {
		p, ref = s.insert(name, value, unknown)
	}
	s.restoreRow(p, ref, value, at)
	s.purge()
	return nil
}

// Stats implements state.Live. A Join does not keep count of Unsure: kolk writes each name once.
func (s *Join) Stats() state.Stats {
	st := s.Memory.Stats()
	st.Unsure = 0
	return st
}

// Load implements state.Live.
func (s *Join) Load(to state.Loader, name, value []byte, _ int64) error {
	s.Check()
	loader, ok := to.(state.SegmentLoader)
	if !ok {
		return fmt.Errorf("the bulk loader %T has no segments", to)
	}
	at, number, err := parseJoinName(name)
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
