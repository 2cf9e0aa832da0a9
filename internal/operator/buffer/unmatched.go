package buffer

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/kolkstreams/kolk/internal/codec/wire"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/rows"
)

// Unmatched stores the records of a left or outer join that have found no partner yet. Both sides
// of the join share it. A record leaves the store when a partner arrives, or when its waiting time
// is over and it is sent without one. Unmatched implements state.Live.
//
// One row holds all records of one time, side and key. Keys and values of rows have the format of
// Kafka Streams:
//
//	name   time (8) | side (1): 1 left, 0 right | key
//	value  1 | count (4) | for each record: length of the rest (4) | side (1) | value
//
// All rows are in memory, because each of them is soon sent or deleted.
type Unmatched struct {
	*rows.Ordered
	nameBuf, valueBuf []byte
}

var _ state.Live = (*Unmatched)(nil)

// Side is a side of a join.
type Side uint8

// The sides of a join.
const (
	Right Side = iota
	Left
)

// unmatchedPrefix is the length of time and side in a name.
const unmatchedPrefix = 9

// UnmatchedKind is the kind of the store of a join's unmatched records.
const UnmatchedKind = "unmatched"

// DeclareUnmatched completes the declaration of the store of a join's unmatched records. key is the
// serde of their keys.
func DeclareUnmatched(d *state.Decl, key any) {
	d.Layout = state.Layout{Form: state.ByKey, Key: key, IsInternal: true, IsBare: true,
		Margins: func([]byte) (head, tail int) { return unmatchedPrefix, 0 }}
	d.Kind, d.Expected, d.Read = UnmatchedKind, 0, nil
	d.Open = func(env state.Env) state.Live {
		return &Unmatched{Ordered: rows.NewOrdered(d.Name, env, rows.Layout{Verify: verifyUnmatched,
			Place: func(name, _ []byte) (uint8, int64) { return name[8], int64(binary.BigEndian.Uint64(name)) }})}
	}
}

var errUnmatched = errors.New("it is no row of a join's unmatched records")

// verifyUnmatched returns an error if a row does not have the format of Unmatched.
func verifyUnmatched(name, value []byte) error {
	if len(name) < unmatchedPrefix || name[8] > 1 || name[0]&0x80 != 0 {
		return errUnmatched
	}
	n := 0
	for _, err := range unmatchedValues(value) {
		if err != nil {
			return err
		}
		n++
	}
	if n == 0 {
		return errUnmatched
	}
	return nil
}

// unmatchedValues iterates over the records in a row's value.
func unmatchedValues(list []byte) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		in := wire.Reader{Rest: list}
		in.Require(in.Byte() == 1)
		for range uint32(in.Int32()) {
			record := in.Bytes(int64(in.Int32()))
			if !in.Require(len(record) > 0) {
				break
			}
			if !yield(record[1:], nil) { // after the side
				return
			}
		}
		if in.IsBad || len(in.Rest) > 0 {
			yield(nil, errUnmatched)
		}
	}
}

// rowName returns the name of a row. It is valid until the next call.
func (s *Unmatched) rowName(at int64, side Side, key []byte) []byte {
	s.nameBuf = append(append(binary.BigEndian.AppendUint64(s.nameBuf[:0], uint64(at)), byte(side)), key...)
	return s.nameBuf
}

// Add stores an unmatched record. now is the time of the record being processed.
func (s *Unmatched) Add(at int64, side Side, key, value []byte, now int64) {
	name := s.rowName(at, side, key)
	count, earlier := uint32(0), []byte(nil)
	if list := s.Get(name); list != nil {
		count, earlier = binary.BigEndian.Uint32(list[1:]), list[5:]
	}
	if size := 5 + len(earlier) + 5 + len(value); len(name) > state.MaxKey || size > state.MaxValue {
		s.Refuse("%w: %d unmatched records of one key and time, %d bytes", state.ErrTooLarge, count+1, size)
	}
	list := binary.BigEndian.AppendUint32(append(s.valueBuf[:0], 1), count+1)
	list = binary.BigEndian.AppendUint32(append(list, earlier...), uint32(len(value)+1))
	list = append(append(list, byte(side)), value...)
	if s.Set(name, list, now); cap(list) <= mostScratch {
		s.valueBuf = list
	}
}

// mostScratch is the largest buffer that a store keeps for the next row.
const mostScratch = 1 << 20

// Remove deletes the records of one time, side and key, because they have found a partner.
func (s *Unmatched) Remove(at int64, side Side, key []byte, now int64) {
	if name := s.rowName(at, side, key); s.Get(name) != nil {
		s.Set(name, nil, now)
	}
}

// Row identifies a row of unmatched records.
type Row rows.Waiting

// Side returns the side of the records.
func (r Row) Side() Side { return Side(r.Name[8]) }

// Key returns the encoded key of the records.
func (r Row) Key() []byte { return r.Name[unmatchedPrefix:] }

// CountedName returns the name of a row, followed by the number of its records.
func (s *Unmatched) CountedName(r Row) []byte {
	return append(bytes.Clone(r.Name), s.Get(r.Name)[1:5]...)
}

// First returns the earliest row of a side.
func (s *Unmatched) First(side Side) (row Row, ok bool) {
	w, ok := s.Ordered.First(uint8(side))
	return Row(w), ok
}

// Sorted returns all rows, ordered by time, then side, then key.
func (s *Unmatched) Sorted() (all []Row) {
	for _, w := range s.All() {
		all = append(all, Row(w))
	}
	slices.SortFunc(all, func(a, b Row) int { return bytes.Compare(a.Name, b.Name) })
	return all
}

// Take deletes a row and returns the values of its records, which are valid until the next commit.
// now is as in Add.
func (s *Unmatched) Take(r Row, now int64) iter.Seq2[[]byte, error] {
	return unmatchedValues(s.take(r, now))
}

// take is apart, so that Take is inlined and its iterator needs no memory.
func (s *Unmatched) take(r Row, now int64) []byte {
	list := s.Get(r.Name)
	s.Set(r.Name, nil, now)
	return list
}

// Restore implements state.Live.
func (s *Unmatched) Restore(name, value []byte, at int64) error {
	if err := s.verifyLogged(name, value); err != nil {
		return err
	}
	return s.Ordered.Restore(name, value, at)
}

// Load implements state.Live.
func (s *Unmatched) Load(to state.Loader, name, value []byte, at int64) error {
	if err := s.verifyLogged(name, value); err != nil {
		return err
	}
	return s.Ordered.Load(to, name, value, at)
}

// verifyLogged returns an error if a changelog record is damaged.
func (s *Unmatched) verifyLogged(name, value []byte) error {
	if value == nil {
		return nil
	}
	if err := verifyUnmatched(name, value); err != nil {
		return fmt.Errorf("store %q: key %x: %w", s.Name(), name, err)
	}
	return nil
}
