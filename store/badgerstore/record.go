package badgerstore

import (
	"cmp"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/internal/codec/wire"
	"github.com/kolkstreams/kolk/internal/state"
)

// count is a number of rows, and the size of their keys and values in bytes.
type count struct{ rows, bytes int64 }

func (c *count) add(o count) { c.rows, c.bytes = c.rows+o.rows, c.bytes+o.bytes }

// segmentInfo describes a segment in the record.
type segmentInfo struct {
	state.Segment
	count
	// born is the number of the checkpoint that created the segment's own database. It is part of
	// the directory's name. It is 0 if the rows are in the task's database.
	born uint64
}

// record describes a checkpoint. It is written last, and makes the checkpoint valid. A record is
// not changed once it is in use.
type record struct {
	number   uint64 // number of the checkpoint, and version of its rows
	slots    map[uint16]count
	segments []segmentInfo // in ascending order of slot and number
	data     []byte        // the caller's data; nil if there was none
}

// next returns a copy of the record with another number and data, for the next checkpoint to
// change.
func (r *record) next(number uint64, data []byte) *record {
	n := &record{number: number, slots: maps.Clone(r.slots), segments: slices.Clone(r.segments)}
	if n.slots == nil {
		n.slots = map[uint16]count{}
	}
	if data != nil {
		n.data = append([]byte{}, data...)
	}
	return n
}

func compareSegments(a, b state.Segment) int {
	return cmp.Or(cmp.Compare(a.Slot, b.Slot), cmp.Compare(a.Number, b.Number))
}

func (r *record) find(s state.Segment) (int, bool) {
	return slices.BinarySearchFunc(r.segments, s, func(i segmentInfo, s state.Segment) int {
		return compareSegments(i.Segment, s)
	})
}

// segment returns the entry of a segment, and reports whether there is one.
func (r *record) segment(s state.Segment) (segmentInfo, bool) {
	i, ok := r.find(s)
	if !ok {
		return segmentInfo{Segment: s}, false
	}
	return r.segments[i], true
}

// set adds or replaces the entry of a segment. If the segment has no rows, set removes the entry.
func (r *record) set(info segmentInfo) {
	i, ok := r.find(info.Segment)
	switch {
	case info.rows == 0 && ok:
		r.segments = slices.Delete(r.segments, i, i+1)
	case info.rows == 0:
	case ok:
		r.segments[i] = info
	default:
		r.segments = slices.Insert(r.segments, i, info)
	}
}

// counts returns what each slot has, with its segments.
func (r *record) counts() map[uint16]count {
	all := make(map[uint16]count, len(r.slots))
	maps.Copy(all, r.slots)
	for _, s := range r.segments {
		c := all[s.Slot]
		c.add(s.count)
		all[s.Slot] = c
	}
	return all
}

func (r *record) total() count {
	var c count
	for _, s := range r.slots {
		c.add(s)
	}
	for _, s := range r.segments {
		c.add(s.count)
	}
	return c
}

const recordFormat = 1

// encode returns the record in bytes. They do not contain the number, which is Badger's version of
// the record.
func (r *record) encode() []byte {
	b := []byte{recordFormat}
	b = binary.AppendUvarint(b, uint64(len(r.slots)))
	for _, slot := range slices.Sorted(maps.Keys(r.slots)) {
		b = binary.AppendUvarint(b, uint64(slot))
		b = r.slots[slot].encode(b)
	}
	b = binary.AppendUvarint(b, uint64(len(r.segments)))
	for _, s := range r.segments {
		b = binary.AppendUvarint(b, uint64(s.Slot))
		b = binary.AppendVarint(b, s.Number)
		b = binary.AppendUvarint(b, s.born)
		b = s.count.encode(b)
	}
	if r.data == nil {
		b = append(b, 0)
	} else {
		b = append(append(b, 1), r.data...)
	}
	return binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b))
}

func (c count) encode(b []byte) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(b, uint64(c.rows)), uint64(c.bytes))
}

// decodeRecord decodes what encode returned. number is Badger's version of the record.
func decodeRecord(b []byte, number uint64) (*record, error) {
	if len(b) < 4 || crc32.ChecksumIEEE(b[:len(b)-4]) != binary.BigEndian.Uint32(b[len(b)-4:]) {
		return nil, errors.New("the checkpoint's record has a wrong checksum")
	}
	d := wire.Reader{Rest: b[:len(b)-4]}
	if f := d.Byte(); f != recordFormat {
		return nil, errors.New("the checkpoint's record was written by a newer kolk, in an unknown format")
	}
	r := &record{number: number, slots: map[uint16]count{}}
	for n := d.Uvarint(); n > 0 && !d.IsBad; n-- {
		slot := uint16(d.Uvarint())
		r.slots[slot] = readCount(&d)
	}
	for n := d.Uvarint(); n > 0 && !d.IsBad; n-- {
		var s segmentInfo
		s.Slot, s.Number, s.born = uint16(d.Uvarint()), d.Varint(), d.Uvarint()
		s.count = readCount(&d)
		r.segments = append(r.segments, s)
	}
	if d.Byte() == 1 {
		r.data = append([]byte{}, d.Rest...)
	}
	if d.IsBad {
		return nil, errors.New("the checkpoint's record ends early")
	}
	return r, nil
}

func readCount(d *wire.Reader) count {
	return count{rows: int64(d.Uvarint()), bytes: int64(d.Uvarint())}
}
