package witness

import (
	"bytes"
	"encoding/binary"
	"math"
)

// The bounds of a Sample.
const (
	slotBits   = 5 // for 32 keys
	mostReads  = 4 // of a key
	mostWrites = 8
	mostBytes  = 8 << 10 // of a key's name and values

	// keptFor is for how long of the wall clock a key keeps its slot, at least.
	keptFor = 60_000
)

// Never is the deadline of a row that does not expire.
const Never = math.MaxInt64

// Row is what a store has for a key. The zero Row is none.
type Row struct {
	Exists   bool
	Value    []byte // encoded; nil if it is not known or not needed
	Deadline int64  // when the entry expires, or the timer is due
}

// Access is a read with the row that it has found, or a write with the row that it has left.
type Access struct {
	Record int64 // tells the records of a task apart
	Time   int64 // event time of the record
	Row
}

type read struct {
	Access
	seen      int // how many writes of the key came before it
	isSuspect bool
	isJudged  bool
}

// Key has the first accesses of a key since it has entered a Sample.
type Key struct {
	hash   uint64 // 0 while the slot is free
	name   []byte
	values []byte
	base   Row // before the first access
	writes []Access
	reads  []read
	// floor is no earlier than any write before the first access, and missed no later than any since
	// then that is not in writes.
	floor, missed int64
	written       int   // also counts the missed ones
	leavesAt      int64 // on the wall clock; 0 before the first Rotate
}

// Sample has the accesses of one node to a few keys of a store, and all writes of these keys.
type Sample struct {
	Rule
	slots [1 << slotBits]Key
}

// NewSample returns an empty sample. No write so far is later than floor.
func NewSample(r Rule, floor int64) *Sample {
	s := &Sample{Rule: r}
	for i := range s.slots {
		s.slots[i].floor = floor
	}
	return s
}

// Find returns a key of the sample, or nil. A key enters if its slot is free, so none of its
// accesses since the slot's floor can be missing. If isNew is set, call Begin.
func (s *Sample) Find(name []byte) (k *Key, isNew bool) {
	hash := hashOf(name)
	k = &s.slots[hash>>(64-slotBits)]
	if k.hash == hash && bytes.Equal(k.name, name) {
		return k, false
	}
	if k.hash != 0 || len(name) > mostBytes {
		return nil, false
	}
	k.hash, k.name, k.missed = hash, append(k.name[:0], name...), Never
	return k, true
}

// hashOf runs for each access, so it is as cheap as can be. It never returns 0.
func hashOf(name []byte) (h uint64) {
	const odd = 0x9e3779b97f4a7c15
	for ; len(name) >= 8; name = name[8:] {
		h = (h ^ binary.BigEndian.Uint64(name)) * odd
	}
	var rest uint64
	for _, c := range name {
		rest = rest<<8 | uint64(c)
	}
	return (h^h>>32^rest)*odd | 1
}

// Begin notes the row that a new key has, and its time. At-least-once, that may be ahead of the
// task's inputs.
func (k *Key) Begin(row Row, at int64) { k.base, k.floor = k.keep(row), max(k.floor, at) }

func (k *Key) keep(row Row) Row {
	from := len(k.values)
	switch {
	case len(k.name)+from+len(row.Value) > mostBytes:
		row.Value = nil
	case len(row.Value) > 0:
		k.values = append(k.values, row.Value...)
		row.Value = k.values[from:]
	}
	return row
}

// TakesRead reports whether Read has a use for a record of a time.
func (k *Key) TakesRead(at int64) bool {
	return len(k.reads) < mostReads && k.floor < at && at < k.missed
}

// Read notes a read. It leaves out one that finds what its own record has written.
func (k *Key) Read(a Access) {
	if !k.isLastWriter(a.Record) {
		a.Row = k.keep(a.Row)
		k.reads = append(k.reads, read{Access: a, seen: k.written})
	}
}

func (k *Key) isLastWriter(record int64) bool {
	return len(k.writes) > 0 && k.writes[len(k.writes)-1].Record == record
}

// TakesWrite reports whether Write may be called. If not, call Miss.
func (k *Key) TakesWrite() bool { return len(k.writes) < mostWrites && k.missed == Never }

// Write notes a write. Of several by one record, only the last counts.
func (k *Key) Write(a Access) {
	if k.isLastWriter(a.Record) {
		k.writes = k.writes[:len(k.writes)-1]
	}
	a.Row = k.keep(a.Row)
	k.writes = append(k.writes, a)
	k.written = len(k.writes)
}

// Miss notes a write when only its earliest place is known.
func (k *Key) Miss(at int64) { k.missed, k.written = min(k.missed, at), k.written+1 }

// Rotate frees the slots of keys that have had their turn. floor is as for NewSample, and clock is
// the time up to which deadlines have passed.
func (s *Sample) Rotate(wall, floor, clock int64) {
	for i := range s.slots {
		switch k := &s.slots[i]; {
		case k.hash == 0:
		case k.leavesAt == 0:
			k.leavesAt = wall + keptFor
		case s.JudgesDeadlines && k.awaitsDeadline(clock): // or a TTL of an hour would have no witness
		case wall >= k.leavesAt:
			*k = Key{name: k.name, values: k.values[:0], writes: k.writes[:0], reads: k.reads[:0], floor: floor}
		}
	}
}

func (k *Key) awaitsDeadline(clock int64) bool {
	hasRoom := k.TakesWrite() && len(k.reads) < mostReads
	return hasRoom && len(k.writes) > 0 && k.writes[len(k.writes)-1].Deadline > clock
}
