package rows

import (
	"encoding/binary"
	"fmt"

	"github.com/kolkstreams/kolk/internal/state"
)

// Timed is a store of windows or sessions. An entry has a key and a place in time. The place
// decides in which segment the entry lies, and when it expires. Timed implements
// state.SegmentedLive, state.Ageing and state.Queried.
//
// The first query in order builds trees of the rows in memory. So a query reads a segment without
// the backend if memory has all its rows.
type Timed struct {
	Memory
	segmented
	Types
	// CheckKey, if set, returns an error for a restored key that cannot be decoded.
	CheckKey func(key []byte) error

	items []timedItem // scratch
	nb    []byte      // scratch space for names
}

// Place is an entry's place in time. The entry expires by the time in At.
type Place struct {
	At   int64 // a window's start, or a session's end
	From int64 // a session's start; 0 for windows
}

// NewTimed opens a store of windows or sessions. A name is the encoded key followed by the place,
// as in Kafka Streams. A window's place is its start and a sequence number, which is always 0 here.
// A session's place is its end and its start.
func NewTimed(d *state.Decl, env state.Env) *Timed {
	s := &Timed{}
	s.Memory.init(d.Name, env, 0)
	s.segmented.init(&s.Memory, d.Retention+d.Beyond, d.Layout.Form.Tail())
	return s
}

// Name returns the name of an entry. The next call of the store overwrites it.
func (s *Timed) Name(key []byte, p Place) []byte {
	s.nb = appendPlace(append(s.nb[:0], key...), p, s.tail)
	return s.nb
}

func appendPlace(b []byte, p Place, tail int) []byte {
	b = binary.BigEndian.AppendUint64(b, uint64(p.At))
	if tail == state.WindowTail {
		return append(b, 0, 0, 0, 0)
	}
	return binary.BigEndian.AppendUint64(b, uint64(p.From))
}

func placeOf(name []byte, tail int) (p Place) {
	n := len(name) - tail
	p.At = int64(binary.BigEndian.Uint64(name[n:]))
	if tail == state.SessionTail {
		p.From = int64(binary.BigEndian.Uint64(name[n+8:]))
	}
	return p
}

// Split splits the name of an entry that was found.
func (s *Timed) Split(name []byte) (key []byte, p Place) {
	return name[:len(name)-s.tail], placeOf(name, s.tail)
}

// Parse is Split for the key of a changelog record. It returns an error for a name that this store
// would not have written.
func (s *Timed) Parse(name []byte) (key []byte, p Place, err error) {
	n := len(name) - s.tail
	if n < 0 {
		return nil, p, fmt.Errorf("a key of %d bytes, at least %d are needed for its place in time", len(name), s.tail)
	}
	if key, p = s.Split(name); p.At < 0 || p.From < 0 {
		return nil, p, fmt.Errorf("key %x lies before 1970", name)
	}
	if s.tail == state.WindowTail && name[n+8]|name[n+9]|name[n+10]|name[n+11] != 0 {
		return nil, p, fmt.Errorf("key %x has a sequence number, as in a store that keeps duplicates", name)
	}
	if s.CheckKey != nil {
		if err := s.CheckKey(key); err != nil {
			return nil, p, fmt.Errorf("decode the key: %w", err)
		}
	}
	return key, p, nil
}

// Get is like Read for a key and a place. It does not return an entry that has expired.
func (s *Timed) Get(key []byte, p Place) (value []byte, cell int32, at int64, ok bool) {
	if s.Check(); s.before(p.At) {
		return nil, NoCell, 0, false
	}
	return s.read(s.look(s.part(p.At), s.Name(key, p)))
}

// Admits reports whether a place may be written to, which is so until it expires. A time before
// 1970 is a mistake of the caller: as unsigned bytes, it would sort after all other times.
func (s *Timed) Admits(p Place) bool {
	if s.Check(); p.At < 0 || p.From < 0 {
		s.Refuse("windows do not start before 1970: a time of %d ms", min(p.At, p.From))
	}
	return !s.before(p.At)
}

// Open sets e to the entry at a place that the store admits, and reads it.
func (s *Timed) Open(e *Entry, key []byte, p Place) (value []byte, cell int32, at int64, ok bool) {
	e.at = p.At
	s.locate(e, s.part(p.At), s.Name(key, p), false)
	return s.read(e.row)
}

// Blind is like Open, but does not read the backend. The caller must write the entry at once.
func (s *Timed) Blind(e *Entry, key []byte, p Place) {
	e.at = p.At
	s.locate(e, s.part(p.At), s.Name(key, p), true)
}

// Set writes an entry without reading the old one. A nil value is a delete. Set returns false if
// the place has expired.
func (s *Timed) Set(key []byte, p Place, value []byte, at int64) bool {
	if !s.Admits(p) {
		return false
	}
	var e Entry
	s.Blind(&e, key, p)
	s.Write(&e, value, at)
	return true
}

// Committed makes the flushed entries committed.
func (s *Timed) Committed() {
	s.Memory.Committed()
	s.clock.Commit()
	s.segmented.committed()
}

// Rollback undoes the writes of the open transaction, and resets the observed time.
func (s *Timed) Rollback() {
	s.Memory.Rollback()
	s.clock.Rollback()
}

// Freeze prepares a checkpoint. FreezeSegments returns the rows.
func (s *Timed) Freeze() []state.Batch {
	s.Check()
	s.epoch++
	if len(s.frozen) > 0 {
		return nil
	}
	batches := s.segmented.freeze()
	s.account()
	return batches
}

// FreezeSegments returns the rows that wait for a checkpoint, and the segments to drop.
func (s *Timed) FreezeSegments() ([]state.SegmentBatch, []state.Segment) {
	s.Check()
	return s.segmented.rows, s.drop
}

// Applied ends a checkpoint: the backend shows its rows now.
func (s *Timed) Applied() {
	was := s.size.rows
	s.Memory.Applied()
	s.segmented.applied(was - s.size.rows)
}

// Restore adds a committed changelog record to the committed rows, unless the record has expired.
func (s *Timed) Restore(name, value []byte, at int64) error {
	s.Check()
	_, p, err := s.Parse(name)
	if err != nil {
		return err
	}
	if s.before(p.At) {
		return nil
	}
	s.clock.Restore(p.At)
	return s.restore(s.part(p.At), name, value, at)
}

// Load passes a committed changelog record to the bulk loader, unless the record has expired.
func (s *Timed) Load(to state.Loader, name, value []byte, at int64) error {
	s.Check()
	if _, _, err := s.Parse(name); err != nil {
		return err
	}
	return s.segmented.load(to, name, value, at)
}

// Observed returns the largest time that was written.
func (s *Timed) Observed() int64 {
	s.Check()
	s.readClock()
	return s.clock.Latest()
}
