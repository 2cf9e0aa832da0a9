package meta

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/kolkstreams/kolk/internal/codec/wire"
	"github.com/kolkstreams/kolk/internal/state"
)

// openWindowsTag is odd, so 0.5.0 skips the field, and drops it at its next commit. Kafka Streams
// drops it too. So the field never describes the windows of a build that ran before those.
const openWindowsTag = 15

// positionSize is the most characters that WithPositions needs for one store.
const positionSize = 24

func (m *Meta) hasOpenWindows() bool {
	return slices.ContainsFunc(m.Parts, func(p Part) bool { return p.Open.Shape != "" })
}

// roomForPositions returns the characters that open windows must leave free.
func (m *Meta) roomForPositions() int {
	if !m.hasOpenWindows() {
		return 0
	}
	return positionSize * len(m.Parts)
}

func (m *Meta) dropOpenWindows() (hadAny bool) {
	if !m.hasOpenWindows() {
		return false
	}
	m.Parts = slices.Clone(m.Parts) // they are those of the caller of Encode
	for i := range m.Parts {
		m.Parts[i].Open = state.OpenWindows{}
	}
	return true
}

// appendOpenWindows appends the field for Part.Open, if a part has open windows.
func (m *Meta) appendOpenWindows(b []byte) []byte {
	var parts []*Part
	for i := range m.Parts {
		if m.Parts[i].Open.Shape != "" {
			parts = append(parts, &m.Parts[i])
		}
	}
	// Decoded parts have another order, and must give the same bytes.
	slices.SortFunc(parts, func(a, b *Part) int {
		return cmp.Or(cmp.Compare(a.Open.Shape, b.Open.Shape), cmp.Compare(a.Name, b.Name))
	})
	var field []byte
	shape := ""
	for _, p := range parts {
		field = binary.BigEndian.AppendUint32(field, p.Name)
		if p.Open.Shape == shape {
			field = append(field, 0)
		} else {
			shape = p.Open.Shape
			field = append(binary.AppendUvarint(field, uint64(len(shape))), shape...)
			field = append(field, overlapByte(p.Open))
		}
		field = binary.AppendVarint(field, p.Open.First-m.PartitionTime)
		field = binary.AppendVarint(field, p.Open.Last-p.Open.First)
	}
	return appendField(b, openWindowsTag, field)
}

func overlapByte(open state.OpenWindows) byte {
	if open.Overlaps {
		return 1
	}
	return 0
}

// decodeOpenWindows ignores the damaged rest of a field.
func (m *Meta) decodeOpenWindows(field []byte) {
	d := wire.Reader{Rest: field}
	var open state.OpenWindows
	for len(d.Rest) > 0 && !d.IsBad {
		part := m.Part(uint32(d.Int32()))
		if shape := d.Counted(); len(shape) > 0 {
			open.Shape, open.Overlaps = string(shape), d.Uvarint() == 1
		}
		open.First = m.PartitionTime + d.Varint()
		open.Last = open.First + d.Varint()
		if part != nil && !d.IsBad && open.Shape != "" {
			part.Open = open
		}
	}
}
