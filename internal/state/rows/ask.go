package rows

import (
	"bytes"
	"cmp"
	"math"
	"slices"
	"sort"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/element"
	"github.com/kolkstreams/kolk/internal/state/segment"
)

// Ask begins to answer a question about the last commit.
func (s *Table) Ask(q *state.Question, streamTime int64, room int) state.Answer {
	s.Check()
	a := s.Memory.answer(q, room)
	expired := func(row []byte) bool { return s.hasExpired(timeOf(row), streamTime) }
	switch q.Op {
	case state.OpGet:
		a.take(0, &s.Memory, s.all, q.Key)
		a.visit = func(visit func(state.Found) bool) error {
			row, err := a.get(0, q.Key)
			if err == nil && row != nil && !expired(row) {
				visit(state.Found{Key: q.Key, Value: row[timeSize:], At: timeOf(row)})
			}
			return err
		}
	case state.OpRange:
		a.takeAll(0, &s.Memory, s.all, q.From, q.To, nil)
		a.visit = func(visit func(state.Found) bool) error {
			_, err := a.merge(a.recent[0], a.scanSlot(0), q.From, q.To, nil, func(name, row []byte) bool {
				return expired(row) || visit(state.Found{Key: name, Value: row[timeSize:], At: timeOf(row)})
			})
			return err
		}
	default:
		a.visit = notAnswered
	}
	return a
}

func notAnswered(func(state.Found) bool) error { return state.ErrQuestion }

// Ask begins to answer a question about the last commit.
func (s *Timed) Ask(q *state.Question, _ int64, room int) state.Answer {
	s.Check()
	s.readClock()
	a := timedAnswer{answer: s.Memory.answer(q, room), tail: s.tail, clock: s.clock}
	first := max(s.clock.CommittedHorizon(), 0)
	switch q.Op {
	case state.OpGet:
		p := Place{At: q.Lo}
		if s.tail == state.SessionTail {
			p = Place{At: q.Hi, From: q.Lo}
		}
		if p.At < first || p.From < 0 {
			a.visit = func(func(state.Found) bool) error { return nil }
			break
		}
		name := appendPlace(bytes.Clone(q.Key), p, s.tail)
		if i, ok := s.search(s.clock.Number(p.At)); ok {
			a.take(0, &s.Memory, s.parts[i], name)
		}
		a.visit = func(visit func(state.Found) bool) error { return a.one(name, visit) }
	case state.OpFetch, state.OpPeriod:
		a.lo, a.hi, a.until = max(q.Lo, first), q.Hi, math.MaxInt64
		if s.tail == state.SessionTail {
			a.hi, a.until = math.MaxInt64, q.Hi
		}
		last := appendPlace(nil, Place{At: max(a.hi, 0), From: math.MaxInt64}, s.tail)
		if q.Op == state.OpPeriod {
			a.keys, a.from, a.to = q, q.From, endOfNames(q.From, q.To, last)
		} else {
			a.from, a.to = appendPlace(bytes.Clone(q.Key), Place{At: a.lo}, s.tail), slices.Concat(q.Key, last, []byte{0})
		}
		s.takeParts(&a)
		a.visit = a.every
	case state.OpAll:
		a.lo, a.hi, a.until = max(q.Lo, first), q.Hi, math.MaxInt64
		s.takeParts(&a)
		a.visit = a.every
	default:
		a.visit = notAnswered
	}
	return a.answer
}

// endOfNames returns a bound above the names of the keys in [from, to), whose places are no later
// than last. A key that is a prefix of to can have names above to.
func endOfNames(from, to, last []byte) []byte {
	for n := sort.Search(len(to), func(n int) bool { return bytes.Compare(to[:n], from) >= 0 }); n < len(to); n++ {
		if bytes.Compare(last, to[n:]) >= 0 {
			return element.After(to[:n])
		}
	}
	return to
}

// takeParts copies the recent rows of the segments that the answer needs.
func (s *Timed) takeParts(a *timedAnswer) {
	for _, p := range s.parts {
		if a.lo <= a.hi && p.number >= s.clock.Number(a.lo) && p.number <= s.clock.Number(a.hi) {
			a.takeAll(0, &s.Memory, p, a.from, a.to, a.wants)
		}
	}
}

// timedAnswer answers questions to a window or session store.
type timedAnswer struct {
	*answer
	tail     int
	clock    segment.Clock   // of the last commit
	from, to []byte          // bounds of the names; both are nil for the entries of all keys
	keys     *state.Question // has the bounds of the keys; nil unless it is OpPeriod
	lo, hi   int64           // bounds of Place.At, inclusive
	until    int64           // upper bound of Place.From, inclusive
}

// wants reports whether a name belongs to the answer. Between the bounds there are also names of
// longer keys that begin with the same bytes.
func (a *timedAnswer) wants(name []byte) bool {
	if len(name) < a.tail || a.keys == nil && a.from != nil && len(name) != len(a.from) {
		return false
	}
	if key := name[:len(name)-a.tail]; a.keys != nil &&
		(bytes.Compare(key, a.keys.From) < 0 || a.keys.To != nil && bytes.Compare(key, a.keys.To) >= 0) {
		return false
	}
	p := placeOf(name, a.tail)
	return p.At >= a.lo && p.At <= a.hi && p.From <= a.until
}

func (a *timedAnswer) found(name, row []byte) state.Found {
	p := placeOf(name, a.tail)
	f := state.Found{Key: name[:len(name)-a.tail], Value: row[timeSize:], At: timeOf(row), Lo: p.At}
	if a.tail == state.SessionTail {
		f.Lo, f.Hi = p.From, p.At
	}
	return f
}

func (a *timedAnswer) segment(number int64) state.Segment {
	return state.Segment{Slot: a.slot, Number: number}
}

func (a *timedAnswer) one(name []byte, visit func(state.Found) bool) error {
	row, ok := a.known(0, name)
	if !ok {
		value, ok, err := a.rows.GetSegment(a.segment(a.clock.Number(placeOf(name, a.tail).At)), name, nil)
		if row, err = checkedRow(name, value, ok, err); err != nil {
			return err
		}
	}
	if row != nil {
		visit(a.found(name, row))
	}
	return nil
}

// every visits the entries segment by segment, and those of a segment ascending by name. For one
// key, this is the order of time.
func (a *timedAnswer) every(visit func(state.Found) bool) error {
	if a.lo > a.hi {
		return nil
	}
	number := func(r recentRow) int64 { return a.clock.Number(placeOf(r.name, a.tail).At) }
	recent := a.recent[0]
	order := cmp.Compare[int64]
	if a.isReverse {
		order = func(x, y int64) int { return cmp.Compare(y, x) }
	}
	slices.SortStableFunc(recent, func(x, y recentRow) int { return order(number(x), number(y)) })
	numbers := a.rows.Segments(a.slot)
	for _, r := range recent {
		numbers = append(numbers, number(r))
	}
	slices.SortFunc(numbers, order)
	for _, n := range slices.Compact(numbers) {
		if n < a.clock.Number(a.lo) || n > a.clock.Number(a.hi) {
			continue
		}
		mine := 0
		for mine < len(recent) && number(recent[mine]) == n {
			mine++
		}
		scan := func(from, to []byte, visit func(name, row []byte) bool) error {
			return a.rows.ScanSegment(a.segment(n), from, to, a.isReverse, visit)
		}
		goes, err := a.merge(recent[:mine], scan, a.from, a.to, a.wants, func(name, row []byte) bool {
			return visit(a.found(name, row))
		})
		if !goes {
			return err
		}
		recent = recent[mine:]
	}
	return nil
}

// Ask begins to answer a question about the last commit.
func (s *Versioned) Ask(q *state.Question, _ int64, room int) state.Answer {
	s.Check()
	a := s.latest.answer(q, room)
	if q.Op != state.OpGet {
		s.askMany(a, q)
		return a
	}
	grave := graveName(nil, q.Key)
	from, to := endedName(nil, q.Key, 0), append(endedName(nil, q.Key, max(q.Lo, 0)), 0)
	a.take(0, &s.latest.Memory, s.latest.all, q.Key)
	a.take(1, &s.past.Memory, s.past.all, grave)
	horizon := s.takeHorizon(a)
	a.takeAll(1, &s.past.Memory, s.past.all, from, to, nil)
	a.visit = func(visit func(state.Found) bool) error {
		latest, err := a.get(0, q.Key)
		if err != nil {
			return err
		}
		if latest != nil && timeOf(latest) <= q.Lo {
			visit(newestVersion(q.Key, latest))
			return nil
		}
		if row, err := a.get(1, grave); err != nil || row != nil && timeOf(row) <= q.Lo {
			return err
		}
		if oldest, err := horizon(); err != nil || q.Lo < oldest {
			return err
		}
		name, row, err := a.last(1, from, to)
		if err != nil || row == nil || timeOf(row) <= q.Lo || len(row) == timeSize || row[timeSize] != hasValue {
			return err
		}
		visit(state.Found{Key: q.Key, Value: row[timeSize+1:], Lo: timeOf(name[len(name)-8:]), Hi: timeOf(row)})
		return nil
	}
	return a
}

// last returns the row with the largest name in a range; nil if there is none.
func (a *answer) last(slot int, from, to []byte) (name, row []byte, err error) {
	for _, r := range a.recent[slot] {
		if r.value != nil && bytes.Compare(r.name, from) >= 0 && bytes.Compare(r.name, to) < 0 {
			name, row = r.name, r.value
		}
	}
	if name != nil {
		from = name
	}
	err = a.rows.Scan(a.slot+uint16(slot), from, to, true, func(n, r []byte) bool {
		if _, ok := a.known(slot, n); ok {
			return true
		}
		name, row = bytes.Clone(n), bytes.Clone(r)
		return false
	})
	if err != nil || row == nil {
		return nil, nil, err
	}
	row, err = checkedRow(name, row, true, nil)
	return name, row, err
}
