package rows

import (
	"bytes"
	"math"
	"slices"

	"github.com/kolkstreams/kolk/internal/state"
)

// found returns a row with its encoded value.
func (m *Memory) found(f Found) state.Found {
	if f.Cell != NoCell {
		var err error
		f.Value, err = m.cells.Encoded(f.Cell)
		m.CheckValue(f.Name, f.Value, err)
	}
	return state.Found{Key: f.Name, Value: f.Value, At: f.At}
}

// Scans implements state.Eraser.
func (t *Table) Scans() []state.Scan {
	return []state.Scan{func(from, to []byte, visit func(state.Found) bool) {
		t.ScanAt(math.MinInt64, from, to, false, func(f Found) bool { return visit(t.found(f)) })
	}}
}

// Erase implements state.Eraser.
func (t *Table) Erase(row state.Found) { t.Set(row.Key, nil, t.env.Now()) }

// Scans implements state.Eraser. It leaves out the places that have expired, which take no writes.
func (s *Timed) Scans() (all []state.Scan) {
	s.Check()
	s.readClock()
	for _, p := range s.between(max(s.clock.Horizon(), 0), math.MaxInt64) {
		all = append(all, func(from, to []byte, visit func(state.Found) bool) {
			s.scan(p, 0, from, to, false, func(f Found) bool {
				key, at := s.Split(f.Name)
				row := s.found(f)
				if row.Key, row.Lo = key, at.At; s.tail == state.SessionTail {
					row.Lo, row.Hi = at.From, at.At
				}
				return s.before(at.At) || visit(row)
			})
		})
	}
	return all
}

// Erase implements state.Eraser.
func (s *Timed) Erase(row state.Found) {
	p := Place{At: row.Lo}
	if s.tail == state.SessionTail {
		p = Place{At: row.Hi, From: row.Lo}
	}
	s.Set(row.Key, p, nil, s.env.Now())
}

// Scans implements state.Eraser. A row has the time of its turn.
func (o *Ordered) Scans() []state.Scan {
	return []state.Scan{func(from, to []byte, visit func(state.Found) bool) {
		all := slices.DeleteFunc(o.All(), func(w Waiting) bool {
			return bytes.Compare(w.Name, from) < 0 || to != nil && bytes.Compare(w.Name, to) >= 0
		})
		slices.SortFunc(all, func(a, b Waiting) int { return bytes.Compare(a.Name, b.Name) })
		for _, w := range all {
			if !visit(state.Found{Key: w.Name, Value: o.Get(w.Name), At: w.Time}) {
				return
			}
		}
	}}
}

// Erase implements state.Eraser.
func (o *Ordered) Erase(row state.Found) { o.Set(row.Key, nil, o.env.Now()) }
