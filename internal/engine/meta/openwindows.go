package meta

import (
	"cmp"
	"encoding/base64"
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

// encodeWithOpenWindows returns the whole metadata with Part.Open. ok is false if no part has open
// windows, or if the field could take the room of any other.
func (m *Meta) encodeWithOpenWindows() (text string, ok bool) {
	var parts []*Part
	for i := range m.Parts {
		if m.Parts[i].Open.Shape != "" {
			parts = append(parts, &m.Parts[i])
		}
	}
	if parts == nil {
		return "", false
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
		}
		field = binary.AppendVarint(field, p.Open.First-m.PartitionTime)
		field = binary.AppendVarint(field, p.Open.Last-p.Open.First)
	}
	text = base64.StdEncoding.EncodeToString(pad(appendField(m.encodeUnpadded(0), openWindowsTag, field)))
	return text, len(text)+positionSize*len(m.Parts) <= MaxMeta
}

// decodeOpenWindows ignores the damaged rest of a field.
func (m *Meta) decodeOpenWindows(field []byte) {
	d := wire.Reader{Rest: field}
	var open state.OpenWindows
	for len(d.Rest) > 0 && !d.IsBad {
		part := m.Part(uint32(d.Int32()))
		if shape := d.Counted(); len(shape) > 0 {
			open.Shape = string(shape)
		}
		open.First = m.PartitionTime + d.Varint()
		open.Last = open.First + d.Varint()
		if part != nil && !d.IsBad && open.Shape != "" {
			part.Open = open
		}
	}
}
