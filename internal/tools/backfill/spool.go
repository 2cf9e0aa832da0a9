package backfill

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"hash/crc32"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/state/extsort"
	"github.com/kolkstreams/kolk/internal/tools/amend"
)

// kind says which records of a topic belong together, and which replace each other.
type kind uint8

const (
	storeRows kind = iota // a group is the last record of a key in one partition
	tableRows             // a group has the last record of a key in each partition
	events                // a group has all records with one key and time
	finals                // a group has all records with one key, which has their window
	versions              // a group is the last record of a key and time in one partition
	// Each record is a group, and they keep their order. A join of streams numbers its rows, and a
	// restore goes on after the number of the last.
	appended
)

// row is a record of a changelog or an output.
type row struct {
	partition int32
	engine.Record
}

// spool sorts rows on disk, by their groups. Its values are the offset as a varint and the result
// of amend.AppendRow. Its keys are:
//
//	topic (2) | order (8) | length (2) | key | time of a version (8 or 0) | place in the group (8)
type spool struct {
	sorter     *extsort.Sorter
	key, value []byte
	events     uint64
}

const headSize, placeSize = 12, 8

var (
	be         = binary.BigEndian
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
)

func newSpool(dir string, memory int64) *spool {
	return &spool{sorter: &extsort.Sorter{Dir: dir, Memory: memory}}
}

func (s *spool) add(topic int, k kind, r row) error {
	// The hash lets the radix sort do all the work.
	order, place := uint64(crc32.Checksum(r.Key, castagnoli))<<32, uint64(uint32(r.partition))
	switch k {
	case storeRows, versions:
		order |= place
	case appended:
		s.events++
		order = s.events
	case events:
		s.events++
		order, place = uint64(r.Time)<<16|order>>48, s.events
	case finals:
		s.events++
		place = s.events
	}
	key := be.AppendUint64(be.AppendUint16(s.key[:0], uint16(topic)), order)
	key = append(be.AppendUint16(key, uint16(len(r.Key))), r.Key...)
	if k == versions {
		key = be.AppendUint64(key, uint64(r.Time))
	}
	s.key = be.AppendUint64(key, place)

	r.Key = r.Key[:0] // the value only tells whether it is null
	s.value = amend.AppendRow(binary.AppendVarint(s.value[:0], r.Offset), r.partition, r.Record)
	return s.sorter.Add(nil, s.key, s.value)
}

func decode(key, value []byte) (r row) {
	offset, size := binary.Varint(value)
	r.partition, r.Record = amend.DecodeRow(value[size:])
	r.Offset = offset
	if r.Key != nil {
		r.Key = key[headSize:][:be.Uint16(key[headSize-2:])]
	}
	return r
}

// compact drops the rows that later ones have replaced, so that a later walk is short.
func (s *spool) compact() error {
	old := s.sorter
	s.sorter = &extsort.Sorter{Dir: old.Dir + "+", Memory: old.Memory}
	err := old.Each(func(key, value []byte) error { return s.sorter.Add(nil, key, value) })
	return errors.Join(err, old.Discard())
}

// cursor reads a spool group by group.
type cursor struct {
	extsort.Merged
	head  extsort.Row // nil at the end
	rows  []row
	arena []byte
}

func (c *cursor) open(s *spool) (err error) {
	c.Merged, err = s.sorter.Rows()
	if err == nil {
		c.head, err = c.Next()
	}
	return err
}

func (c *cursor) group() []byte {
	key := c.head.Key()
	return key[:len(key)-placeSize]
}

// take sets rows to those of a group.
func (c *cursor) take(group []byte) (err error) {
	c.rows, c.arena = c.rows[:0], c.arena[:0]
	for err == nil && c.head != nil && bytes.Equal(c.group(), group) {
		at := len(c.arena)
		c.arena = append(c.arena, c.head...)
		kept := extsort.Row(c.arena[at:])
		c.rows = append(c.rows, decode(kept.Key(), kept.Value()))
		c.head, err = c.Next()
	}
	return err
}

// walk visits the groups of two spools, for the topics before end. The rows are valid during the
// call.
func walk(a, b *spool, end int, visit func(topic int, a, b []row) error) error {
	var x, y cursor
	defer x.Close()
	defer y.Close()
	var group []byte
	err := cmp.Or(x.open(a), y.open(b))
	for err == nil && (x.head != nil || y.head != nil) {
		first := &x
		if x.head == nil {
			first = &y
		} else if y.head != nil && bytes.Compare(y.group(), x.group()) < 0 {
			first = &y
		}
		group = append(group[:0], first.group()...)
		topic := int(be.Uint16(group))
		if topic >= end {
			break
		}
		err = cmp.Or(x.take(group), y.take(group))
		if err == nil {
			err = visit(topic, x.rows, y.rows)
		}
	}
	return err
}
