package rows

import (
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/packed"
	"github.com/kolkstreams/kolk/internal/state/segment"
)

// segmented knows where the entries of a store lie in time: which have expired, and in which
// segment of the backend the others are.
//
// A checkpoint drops a segment once all its entries have expired. An entry that expires before its
// first checkpoint never reaches the backend.
type segmented struct {
	m       *Memory
	tail    int // length of the place at the end of a name, in bytes
	clock   segment.Clock
	onDisk  []int64 // numbers of the backend's segments, ascending; nil if not read yet
	recent  *part   // result of the last call of part
	rows    []state.SegmentBatch
	drop    []state.Segment
	counted int64 // rows in the backend at the last Freeze
	lost    int64 // entries that expired before they reached the backend
}

func (g *segmented) init(m *Memory, retention int64, tail int) {
	g.m, g.tail, g.clock = m, tail, segment.NewClock(m.env, retention)
	m.observes, m.mostKey = &g.clock, state.MaxKey-tail
	m.segments, _ = m.env.Backend.(state.SegmentedBackend)
}

// readClock reads the clock's time at its first call, because opening a store does no I/O.
func (g *segmented) readClock() {
	if err := g.clock.Read(); err != nil {
		g.m.Fail("%w", err)
	}
}

// before reports whether a time has expired.
func (g *segmented) before(at int64) bool {
	g.readClock()
	return at < g.clock.Horizon()
}

// part returns the part for a time.
func (g *segmented) part(at int64) *part {
	n := g.clock.Number(at)
	if p := g.recent; p != nil && p.number == n {
		return p
	}
	if i, ok := g.m.search(n); ok {
		g.recent = g.m.parts[i]
	} else {
		g.readClock()
		_, hasRows := slices.BinarySearch(g.segmentsOnDisk(), n)
		g.recent = g.m.addPart(n, hasRows)
	}
	return g.recent
}

// segmentsOnDisk returns the numbers of the backend's segments, ascending.
func (g *segmented) segmentsOnDisk() []int64 {
	if g.onDisk == nil {
		g.onDisk = append([]int64{}, g.m.segments.Segments(g.m.env.Slot)...)
	}
	return g.onDisk
}

// next returns the first segment, from number from on, that has entries in memory or rows in the
// backend. It searches sorted lists, because there can be thousands of segments when one source is
// far ahead of the others.
func (g *segmented) next(from int64) (n int64, ok bool) {
	i, _ := g.m.search(from)
	for i < len(g.m.parts) && g.m.parts[i].Count() == 0 {
		i++
	}
	onDisk := g.segmentsOnDisk()
	j, _ := slices.BinarySearch(onDisk, from)
	switch {
	case i < len(g.m.parts) && j < len(onDisk):
		return min(g.m.parts[i].number, onDisk[j]), true
	case i < len(g.m.parts):
		return g.m.parts[i].number, true
	case j < len(onDisk):
		return onDisk[j], true
	}
	return 0, false
}

// freeze prepares a checkpoint. It forgets expired entries, collects the other rows that wait, and
// selects the segments to drop.
func (g *segmented) freeze() []state.Batch {
	g.readClock()
	m := g.m
	g.rows, g.drop = nil, nil
	g.forget(g.clock.CommittedHorizon())
	for _, seg := range g.clock.Expired() {
		if _, ok := m.search(seg.Number); !ok {
			g.drop = append(g.drop, seg)
		}
	}
	for _, p := range m.parts {
		if rows := m.freeze(p); len(rows) > 0 {
			g.rows = append(g.rows, state.SegmentBatch{Segment: m.segment(p), Rows: rows})
		}
	}
	g.counted, _ = m.env.Backend.Count(m.env.Slot)
	return g.clock.Freeze()
}

// committed removes expired segments from memory. While history is read, thousands of segments
// expire between two checkpoints.
func (g *segmented) committed() {
	m := g.m
	if len(m.parts) == 0 || len(m.frozen) > 0 { // a running checkpoint needs its rows
		return
	}
	if first := g.clock.CommittedHorizon(); m.parts[0].number < g.clock.Number(first) {
		g.forget(first)
		m.account()
	}
}

// forget removes what has expired from memory. A part stays as long as the open transaction has
// written to it.
func (g *segmented) forget(first int64) {
	m := g.m
	end := g.clock.Number(first)
	m.parts = slices.DeleteFunc(m.parts, func(p *part) bool {
		if p.number > end {
			return false
		}
		p.Each(true, func(ref packed.Ref, row packed.Row) {
			if row.Has(waits) && placeOf(row.Key(), g.tail).At < first {
				g.discard(p, ref, row)
			}
		})
		if p.number == end || p.Pinned() > 0 {
			return false
		}
		p.rest.Close()
		m.size.tables -= p.tables
		m.size.filters -= p.filter
		return true
	})
	g.recent = nil
}

// discard forgets a committed value that has expired, so that the checkpoint does not write it.
func (g *segmented) discard(p *part, ref packed.Ref, row packed.Row) {
	m := g.m
	m.size.bytes -= m.committedSize(row)
	m.size.waiting -= int64(row.Size())
	was, delta := m.was(row), int64(0)
	if row.Has(present) {
		delta--
		if was < 0 && !row.Has(open) {
			g.lost++
		}
	}
	if was >= 0 {
		delta++
		m.size.bytes += m.rowSize(row.Key(), int(was))
		p.rest.Add(packed.Hash(row.Key()))
	}
	m.size.rows += delta
	if row.Has(open) { // a later checkpoint removes the entry
		m.open.rows -= delta
		p.Mark(ref, blank, waits|present)
		return
	}
	if was == unknown {
		m.size.unsure--
	}
	p.Mark(ref, 0, waits)
	p.remove(ref)
}

// applied is called after memory.Applied, which added delta rows to the backend. Rows that are
// missing from the new count were in dropped segments, so they count as expired.
func (g *segmented) applied(delta int64) {
	g.onDisk = nil
	now, _ := g.m.env.Backend.Count(g.m.env.Slot)
	if len(g.drop) > 0 {
		g.m.size.expired += max(0, g.counted+delta-now)
	}
	g.m.size.expired, g.lost = g.m.size.expired+g.lost, 0
	g.clock.Applied()
	g.rows, g.drop = nil, nil
}

// load passes a changelog record to the bulk loader, unless the record has expired.
func (g *segmented) load(to state.Loader, name, value []byte, at int64) error {
	s, ok := to.(state.SegmentLoader)
	if !ok {
		return fmt.Errorf("the bulk loader %T has no segments", to)
	}
	t := placeOf(name, g.tail).At
	if t < g.clock.Horizon() {
		return nil
	}
	if err := g.clock.Load(to, t); err != nil {
		return err
	}
	m := g.m
	p := g.part(t)
	g.onDisk = nil
	p.rest.Add(packed.Hash(name))
	if value == nil {
		return s.PutSegment(m.segment(p), name, nil)
	}
	m.vb = appendRow(m.vb[:0], value, at)
	return s.PutSegment(m.segment(p), name, m.vb)
}
