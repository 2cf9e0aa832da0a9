package registry

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strconv"

	"github.com/kolkstreams/kolk/internal/codec/wire"
	"github.com/kolkstreams/kolk/serde"
)

// ErrNotFramed means that a record does not begin with a schema id, as the serializers of a schema
// registry write it.
var ErrNotFramed = errors.New("the bytes do not begin with the id of a schema")

const frameSize = 5

// schemaID identifies the schema of a record: by guid if that is not zero, and by number otherwise.
type schemaID struct {
	number int
	guid   [16]byte
}

// String returns the number, or the text form of the GUID.
func (id schemaID) String() string {
	if id.guid == [16]byte{} {
		return strconv.Itoa(id.number)
	}
	text, _ := serde.UUID().Encode(nil, id.guid) // every GUID has a text
	return string(text)
}

// frame returns the first bytes of a value: a zero byte, and the id in big-endian order.
func frame(id int) (f [frameSize]byte) {
	binary.BigEndian.PutUint32(f[1:], uint32(id))
	return f
}

// unframe returns the schema id at the beginning of src, and the bytes after it.
func unframe(src []byte) (id schemaID, rest []byte, err error) {
	switch {
	case len(src) < frameSize:
		return id, nil, fmt.Errorf("%w: there are only %d bytes", ErrNotFramed, len(src))
	case src[0] != 0:
		why := fmt.Errorf("the first byte is %#x, not 0; the producer may write plain JSON or text", src[0])
		return id, nil, fmt.Errorf("%w: %w", ErrNotFramed, wire.OrGlue(src, why))
	}
	number := binary.BigEndian.Uint32(src[1:])
	// Ids count from 1. A registry does not answer for a negative one, and a task would wait for ever.
	if number == 0 || number > math.MaxInt32 {
		return id, nil, fmt.Errorf("%w: no schema has the id %d", ErrNotFramed, number)
	}
	return schemaID{number: int(number)}, src[frameSize:], nil
}

// unframeHeader returns the schema id in such a header. The first byte says what follows: 1 for a
// GUID, 0 for a number.
func unframeHeader(h []byte) (id schemaID, rest []byte, err error) {
	if len(h) == 0 || h[0] != 1 {
		return unframe(h)
	}
	if len(h) < 1+len(id.guid) {
		return id, nil, fmt.Errorf("%w: a GUID has 16 bytes, and there are %d", ErrNotFramed, len(h)-1)
	}
	return id, h[1+copy(id.guid[:], h[1:]):], nil
}
