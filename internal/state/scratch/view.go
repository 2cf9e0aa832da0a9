package scratch

import (
	"hash/maphash"
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/internal/state"
)

// place is a segment, or the other rows of a slot.
type place struct {
	state.Segment
	isSegment bool
}

func plain(slot uint16) place { return place{Segment: state.Segment{Slot: slot}} }

// stack has the rows of a place. Each run has more than twice as many as the next, which is newer.
type stack struct {
	runs        []*run
	rows, bytes int64
}

func (s stack) get(key, dst []byte) (value []byte, ok bool, _ error) {
	hash := maphash.Bytes(seed, key)
	for i := len(s.runs) - 1; i >= 0 && !ok; i-- {
		value, ok = s.runs[i].get(key, hash)
	}
	return append(dst, value...), value != nil, nil
}

func (s stack) scan(from, to []byte, reverse bool, visit func(key, value []byte) bool) error {
	m := merge{from: from, to: to, step: 1}
	if reverse {
		m.step = -1
	}
	m.rows(s.runs, nil)(visit)
	return nil
}

// count adds a row to the totals, or with -1 takes it away.
func (s *stack) count(by int64, size int) { s.rows, s.bytes = s.rows+by, s.bytes+by*int64(size) }

// hold changes the number of views that have the runs.
func (s stack) hold(by int32) {
	for _, r := range s.runs {
		if r.views.Add(by) == 0 {
			r.remove()
		}
	}
}

// view has the rows of one checkpoint. It implements state.Snapshot, and the reads of
// state.Backend.
type view map[place]stack

func (v view) set(p place, s stack) {
	s.hold(1)
	v[p].hold(-1)
	if v[p] = s; s.rows == 0 {
		s.hold(-1)
		delete(v, p)
	}
}

func (v view) clone() view {
	for _, s := range v {
		s.hold(1)
	}
	return maps.Clone(v)
}

func (v view) Snapshot() state.Snapshot { return v.clone() }

func (v view) Release() {
	for p := range v {
		v.set(p, stack{})
	}
}

func (v view) Get(slot uint16, key, dst []byte) ([]byte, bool, error) {
	return v[plain(slot)].get(key, dst)
}

func (v view) GetSegment(s state.Segment, key, dst []byte) ([]byte, bool, error) {
	return v[place{s, true}].get(key, dst)
}

func (v view) Scan(slot uint16, from, to []byte, reverse bool, visit func(key, value []byte) bool) error {
	return v[plain(slot)].scan(from, to, reverse, visit)
}

func (v view) ScanSegment(s state.Segment, from, to []byte, reverse bool, visit func(key, value []byte) bool) error {
	return v[place{s, true}].scan(from, to, reverse, visit)
}

func (v view) Segments(slot uint16) (numbers []int64) {
	for p := range v {
		if p.isSegment && p.Slot == slot {
			numbers = append(numbers, p.Number)
		}
	}
	slices.Sort(numbers)
	return numbers
}

func (v view) Count(slot uint16) (rows, bytes int64) {
	for p, s := range v {
		if p.Slot == slot {
			rows, bytes = rows+s.rows, bytes+s.bytes
		}
	}
	return rows, bytes
}
