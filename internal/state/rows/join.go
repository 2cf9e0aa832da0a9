package rows

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"sort"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/bloom"
	"github.com/kolkstreams/kolk/internal/state/packed"
	"github.com/kolkstreams/kolk/internal/state/segment"
)

// Join is the buffer of one side of a join of two streams. It keeps every record until no partner
// can arrive any more. Records expire by time, and are never updated. Join implements
// state.SegmentedLive.
//
// A record is a row whose name has the format of Kafka Streams: key | time (8) | number (4). The
// row has no time before its value. Numbers distinguish records with the same key and time. Each
// record gets the next number. After a restart, numbers continue from the last changelog record.
//
// On disk, rows are divided into segments of time, and an expired segment is deleted as a whole. In
// memory, each segment is divided into parts, so that less memory is lost to expired rows. In a
// part, the rows of a key form a list, the latest first. If the rows of a part are not in memory,
// and do not fit there, Find reads the backend.
type Join struct {
	Memory
	clock   segment.Clock // shows the latest time of a stored record
	numbers joinNumbers
	width   int64 // length of a part in ms
	// logged has the open transaction's records that are written to the changelog but not stored:
	// their value is null, or they are too old. It is nil if there are none.
	logged   *part
	reads    map[int64]int // by segment, since the last checkpoint: reads of Find; -1 after a bring
	batches  []state.SegmentBatch
	drop     []state.Segment
	partners []Partner // its end has what the last Find found in memory
}

var (
	_ state.SegmentedLive = (*Join)(nil)
	_ state.Ageing        = (*Join)(nil)
)

// joinNumbers has the number of the last record at several moments.
type joinNumbers struct {
	last, committed, frozen, saved uint32
	reserved                       uint32 // with a bulk load: the number that the backend has; see Load
	isRestored                     bool   // last came from the changelog, so the backend's number is too old
}

// maxNumber is followed by 0.
const maxNumber = math.MaxInt32

// next returns the number for the next record.
func (n *joinNumbers) next() uint32 {
	n.last = (n.last + 1) & maxNumber
	return n.last
}

// Partner is a record that Find has found.
type Partner struct {
	Time   int64
	Value  []byte
	Number uint32
}

// comparePartners orders partners by time, then by arrival.
func comparePartners(a, b Partner) int {
	return cmp.Or(cmp.Compare(a.Time, b.Time), cmp.Compare(a.Number, b.Number))
}

const (
	partsKept  = 4    // parts that a retention is divided into
	leastWidth = 1000 // shortest length of a part in ms
)

// NewJoin opens the segments of env.Slot. The observed time is in the next slot.
func NewJoin(d *state.Decl, env state.Env) *Join {
	s := &Join{width: max(d.Retention/partsKept, leastWidth), reads: map[int64]int{}}
	s.init(d.Name, env, 0)
	s.stamp, s.clock = 0, segment.NewClock(env, d.Retention+d.Beyond)
	s.segments, _ = env.Backend.(state.SegmentedBackend)
	return s
}

// observedKey is the key of the observed time and the last number, in the second slot of the store.
var observedKey = []byte("observed")

func encodeObserved(at int64, number uint32) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(nil, uint64(at)), number)
}

// load reads the observed time, the last number and the list of segments from the backend, at the
// first use of the store.
func (s *Join) load() {
	s.Check()
	if s.clock.IsRead() {
		return
	}
	n, saved := &s.numbers, int64(-1)
	if s.segments == nil {
		s.Fail("the backend %T has no segments", s.env.Backend)
	}
	row, ok, err := s.segments.Get(s.env.Slot+1, observedKey, nil)
	switch {
	case err != nil:
		s.Fail("read the observed time: %w", err)
	case ok && len(row) != 12:
		s.Fail("read the observed time: %d bytes", len(row))
	case ok:
		saved, n.saved = int64(binary.BigEndian.Uint64(row)), binary.BigEndian.Uint32(row[8:])
		if !n.isRestored {
			n.last, n.committed = n.saved, n.saved
		}
	}
	for _, n := range s.segments.Segments(s.env.Slot) {
		first, last := s.clock.Bounds(n)
		for start := first; start >= first && start <= last; start += s.width {
			s.addSpan(start, true)
		}
	}
	s.clock.Learn(saved)
	s.purge()
}

// Observed implements state.Ageing.
func (s *Join) Observed() int64 {
	s.load()
	return s.clock.Latest()
}

// CheckJoin returns an error, which wraps state.ErrTooLarge, if a record is too large to be stored.
// A committed row that the backend refuses would stop the task for good.
func CheckJoin(key, value []byte) error {
	if most := state.MaxKey - joinSuffix; len(key) > most {
		return fmt.Errorf("%w: a key of %d bytes, at most %d are possible", state.ErrTooLarge, len(key), most)
	}
	return state.CheckRow(key, value)
}

// Put stores a record for its future partners. If the record is too old, Put only writes it to the
// changelog, as Kafka Streams does, and kept is false. expired reports whether the record's whole
// segment has expired: only then does Kafka Streams count the record as dropped.
func (s *Join) Put(key, value []byte, at int64) (kept, expired bool) {
	s.load()
	number := s.numbers.next()
	if first := s.clock.Horizon(); at < first {
		s.log(key, value, at, number)
		return false, s.clock.Number(at) < s.clock.Number(first)
	}
	s.clock.Observe(at)
	s.kb = appendJoinName(s.kb[:0], key, at, number)
	p, ref := s.insert(s.kb, value, noRow)
	s.setHas(s.add(p, ref, at), true)
	return true, false
}

// Skip handles a record with a null value. The changelog gets a null under the next number, and
// nothing is stored.
func (s *Join) Skip(key []byte, at int64) {
	s.load()
	s.log(key, nil, at, s.numbers.next())
}

// add adds a new row to the open transaction. The row has the value already, so the commit copies
// nothing.
func (s *Join) add(p *part, ref packed.Ref, at int64) *change {
	c := &s.open.list[s.change(p, ref)]
	c.value, c.at = p.Row(ref).Value(), at
	s.open.bytes += int64(len(c.value))
	return c
}

// log adds a record to the open transaction that is not stored. A nil value is null.
func (s *Join) log(key, value []byte, at int64, number uint32) {
	if s.logged == nil {
		s.logged = &part{}
	}
	s.kb = appendJoinName(s.kb[:0], key, at, number)
	ref, row := s.logged.Add(s.kb, len(value))
	copy(row.Value(), value)
	s.add(s.logged, ref, at).has = value != nil
}

// addSpan adds a part for the rows of a time. A part lies in one segment.
func (s *Join) addSpan(at int64, hasRows bool) *part {
	first, last := s.clock.Bounds(s.clock.Number(at))
	p := s.addPart(at-(at-first)%s.width, hasRows)
	p.Tail, p.last = joinSuffix, p.number+min(s.width-1, last-p.number)
	return p
}

// between returns the parts that may have rows with from <= time <= to.
func (s *Join) between(from, to int64) []*part {
	i := sort.Search(len(s.parts), func(i int) bool { return s.parts[i].last >= from })
	n := i
	for n < len(s.parts) && s.parts[n].number <= to {
		n++
	}
	return s.parts[i:n]
}

// insert adds a row without marks to memory. If a part is full, another begins at the same time.
func (s *Join) insert(name, value []byte, was int32) (p *part, _ packed.Ref) {
	at, number := parseSuffix(name)
	if parts := s.between(at, at); len(parts) > 0 && !parts[0].IsFull() {
		p = parts[0]
	} else {
		p = s.addSpan(at, false)
		if before := s.between(p.number-1, p.number-1); len(before) > 0 {
			p.Expect(before[0].Count())
		}
	}
	ref, row := p.Insert(p.HashOf(name), name, len(value))
	copy(row.Value(), value)
	row.SetLink(was)
	if s.measure(p); number&63 == 0 {
		s.account()
	}
	return p, ref
}

// Find returns the records of a key with from <= time <= to, ordered by time, then by arrival. The
// result is valid until the next Find.
func (s *Join) Find(key []byte, from, to int64) []Partner {
	s.load()
	from = max(from, s.clock.Horizon(), 0)
	if from > to {
		return nil
	}
	hash, parts := packed.Hash(key), s.between(from, to)
	n, isMixed := len(s.partners), false
	for i := len(parts) - 1; i >= 0; i-- {
		p := parts[i]
		isPartial := !p.rest.IsEmpty() && !p.rest.Lacks(hash)
		if isPartial && s.isWorthBringing(s.clock.Number(p.number)) && s.bring(s.clock.Number(p.number)) {
			return s.Find(key, from, to)
		}
		for ref := p.Find(hash, key); ref != 0; ref = p.Next(ref) {
			row := p.Row(ref)
			at, number := parseSuffix(row.Key())
			if at < from {
				break
			}
			if at > to {
				continue
			}
			if n == 0 {
				n = len(s.partners) + 16
				s.partners = append(make([]Partner, n, n+len(s.partners)), s.partners...)
			}
			n--
			s.partners[n] = Partner{at, row.Value(), number}
		}
		isMixed = isMixed || isPartial || i > 0 && p.number == parts[i-1].number
	}
	if isMixed {
		return s.findStored(s.partners[n:], parts, key, from, to)
	}
	return s.partners[n:]
}

// findStored adds the backend's records to those that Find has found in memory.
func (s *Join) findStored(found []Partner, parts []*part, key []byte, from, to int64) []Partner {
	first, end := appendJoinName(nil, key, from, 0), append(appendJoinName(nil, key, to, math.MaxUint32), 0)
	hash, read := packed.Hash(key), int64(-1)
	for _, p := range parts {
		n := s.clock.Number(p.number)
		if n == read || p.rest.Lacks(hash) {
			continue
		}
		read = n
		err := s.segments.ScanSegment(s.clock.Segment(n), first, end, false, func(name, value []byte) bool {
			if len(name) == len(key)+joinSuffix && bytes.HasPrefix(name, key) { // a longer key can sort in between
				at, number := parseSuffix(name)
				found = append(found, Partner{at, bytes.Clone(value), number})
			}
			return true
		})
		if err != nil {
			s.Fail("read segment %d: %w", n, err)
		}
		s.readAhead(s.clock.Segment(n), first, end, func(key, _ []byte) bool {
			hash := packed.Hash(key)
			return slices.ContainsFunc(parts, func(p *part) bool {
				return s.clock.Number(p.number) == n && !p.rest.Lacks(hash)
			})
		})
	}
	slices.SortStableFunc(found, comparePartners)
	// A record may be in memory and in the backend. The one in memory comes first, and is newer if
	// they differ.
	return slices.CompactFunc(found, func(a, b Partner) bool { return comparePartners(a, b) == 0 })
}

const (
	rowsPerRead = 32 // bring takes about as long for these rows as one read of Find
	joinRowSize = 32 // memory for a row beside its name and value
)

// isWorthBringing counts a read of a segment. It reports whether the reads have cost as much as
// bring would, and the rows that have left memory may fit there. It does so once between two
// checkpoints.
func (s *Join) isWorthBringing(n int64) bool {
	if s.reads[n] < 0 {
		return false
	}
	lost := 0
	for _, p := range s.between(s.clock.Bounds(n)) {
		lost += p.losses
	}
	if s.reads[n]++; s.reads[n]*rowsPerRead < lost {
		return false
	}
	s.reads[n] = -1
	rows, size := s.env.Backend.Count(s.env.Slot)
	return s.hasRoom(int64(lost) * (size/max(rows, 1) + joinRowSize))
}

func (s *Join) hasRoom(n int64) bool { return s.env.Budget.Limit() == 0 || s.env.Budget.Over()+n <= 0 }

// bring completes the parts of a segment in memory, if the budget has room for the rows that they
// lack.
func (s *Join) bring(n int64) bool {
	var copies arena
	var rows []struct{ name, value []byte }
	size, fits := int64(0), true
	err := s.segments.ScanSegment(s.clock.Segment(n), nil, nil, false, func(name, value []byte) bool {
		if len(name) < joinSuffix {
			s.Fail("read key %x: it has no time", name)
		}
		at, _ := parseSuffix(name)
		if !slices.ContainsFunc(s.between(at, at), func(p *part) bool { return !p.rest.IsEmpty() }) {
			return true // the row is in memory, or its part has expired
		}
		b := append(append(copies.alloc(len(name) + len(value))[:0], name...), value...)
		rows = append(rows, struct{ name, value []byte }{b[:len(name)], b[len(name):]})
		size += int64(len(b)) + joinRowSize
		fits = s.hasRoom(size)
		return fits
	})
	if err != nil {
		s.Fail("read segment %d: %w", n, err)
	}
	if !fits {
		return false
	}
	for _, r := range slices.Backward(rows) { // the order of lists
		if _, ref := s.lookup(r.name); ref == 0 {
			p, ref := s.insert(r.name, r.value, int32(len(r.value)))
			p.Mark(ref, present, 0)
		}
	}
	for _, p := range s.between(s.clock.Bounds(n)) {
		p.rest.Close()
		p.rest, p.losses = bloom.NewRest(s.env.Budget, false), 0
		s.measure(p)
	}
	s.account()
	return true
}

// lookup returns the part and the place of a row; 0 if the row is not in memory.
func (s *Join) lookup(name []byte) (*part, packed.Ref) {
	at, _ := parseSuffix(name)
	for _, p := range s.between(at, at) {
		if ref := p.Lookup(name); ref != 0 {
			return p, ref
		}
	}
	return nil, 0
}

// joinSuffix is the length of time and number at the end of a name.
const joinSuffix = state.WindowTail

func appendJoinName(dst, key []byte, at int64, number uint32) []byte {
	dst = binary.BigEndian.AppendUint64(append(dst, key...), uint64(at))
	return binary.BigEndian.AppendUint32(dst, number)
}

// parseSuffix returns the time and the number in a name, which must be long enough.
func parseSuffix(name []byte) (at int64, number uint32) {
	n := len(name) - joinSuffix
	return int64(binary.BigEndian.Uint64(name[n:])), binary.BigEndian.Uint32(name[n+8:])
}

// parseJoinName reads the name of a changelog record.
func parseJoinName(name []byte) (at int64, number uint32, err error) {
	if len(name) < joinSuffix {
		return 0, 0, fmt.Errorf("a key of %d bytes, at least %d are needed for its time", len(name), joinSuffix)
	}
	at, number = parseSuffix(name)
	if at < 0 {
		return 0, 0, fmt.Errorf("key %x lies before 1970", name)
	}
	return at, number, nil
}
