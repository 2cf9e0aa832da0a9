package meta

import (
	"encoding/base64"
	"encoding/binary"

	"github.com/kolkstreams/kolk/internal/codec/wire"
)

// positionsTag is odd, so 0.4.0 skips the field, and drops it at its next commit.
const positionsTag = 13

// Position says how far a partition of a changelog went when an offset was committed. A transaction
// that has committed a record at Next or later has also committed newer offsets.
type Position struct {
	Log  uint32 // see PositionKey
	Next int64
}

// PositionKey identifies a changelog. One that was recreated or mirrored has another key.
func PositionKey(topic string, id [16]byte) uint32 { return NameHash(topic + string(id[:])) }

// Position returns the position of the changelog with a PositionKey.
func (m *Meta) Position(log uint32) (next int64, ok bool) {
	for _, p := range m.Positions {
		if p.Log == log {
			return p.Next, true
		}
	}
	return 0, false
}

// WithPositions adds positions to a result of Encode, if there is room for all of them. The
// spares of the table give way to them.
func WithPositions(text string, positions []Position) string {
	if len(positions) == 0 {
		return text
	}
	m, b, err := decodeUnpadded(text)
	if err != nil {
		return text
	}
	var field []byte
	for _, p := range positions {
		field = binary.AppendUvarint(binary.BigEndian.AppendUint32(field, p.Log), uint64(p.Next))
	}
	b, fits := m.dropSpares(b, func(b []byte) bool {
		return base64.StdEncoding.EncodedLen(len(appendField(b, positionsTag, field))) <= MaxMeta
	})
	if !fits {
		return text
	}
	return base64.StdEncoding.EncodeToString(pad(appendField(b, positionsTag, field)))
}

// decodePositions ignores a damaged field.
func decodePositions(field []byte) (all []Position) {
	d := wire.Reader{Rest: field}
	for len(d.Rest) > 0 && !d.IsBad {
		all = append(all, Position{Log: uint32(d.Int32()), Next: int64(d.Uvarint())})
	}
	if d.IsBad {
		return nil
	}
	return all
}
