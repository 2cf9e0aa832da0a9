package meta

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/kolkstreams/kolk/internal/codec/wire"
	"github.com/kolkstreams/kolk/internal/engine/order"
)

// ErrNewer is the error for stored bytes that only a later release can read. They are not damaged,
// so no error policy skips them and no setting accepts them.
var ErrNewer = errors.New("written by a newer kolk")

// Newer returns an ErrNewer with its remedy. what and number name what this release does not know,
// as in "subscription version" 2.
func Newer(what string, number uint64) error {
	return fmt.Errorf("%w: %s %d is not known to this release; run the release that wrote it, or a later one",
		ErrNewer, what, number)
}

// lastMetaVersion ends the numbers after metaVersion that are reserved for later layouts.
const lastMetaVersion = 0x7f

// cursorTag is the tag of Meta.Cursor.
const cursorTag = 12

// changedKeysTag is the tag of a field that only makes 0.7.0 refuse the offset: see KeysChanged.
const changedKeysTag = 20

// decodeExtensions reads the fields that are appended to offset metadata, up to the padding. Each
// has a tag (1 byte, not 0), a length (uvarint) and its bytes. A reader may skip a field with an
// odd tag, and must know one with an even tag.
func (m *Meta) decodeExtensions(d *wire.Reader) error {
	for !d.IsBad && len(d.Rest) > 0 && d.Rest[0] != 0 {
		switch tag, field := d.Byte(), d.Counted(); {
		case d.IsBad:
		case tag == marksTag || tag == formerMarksTag:
			var ok bool
			m.Marks, ok = decodeMarksField(field, m.PartitionTime)
			d.Require(ok)
		case tag == cursorTag:
			cursor, ok := order.ParseCursor(field)
			m.Cursor = &cursor
			d.Require(ok)
		case tag == drainedTag || tag == waitingTag:
			m.Sorting = decodeSorting(tag, field)
		case tag == positionsTag:
			m.Positions = decodePositions(field)
		case tag == openWindowsTag:
			m.decodeOpenWindows(field)
		case tag == writesTag:
			m.Writes = decodeWrites(field)
		case tag == lostTag:
			m.Lost = decodeLost(field)
		case tag == chosenTag:
			m.Chosen = decodeChosen(field)
		case tag == unjoinedTag:
			m.Unjoined, _ = binary.Varint(field)
		case tag == predatesTag:
			m.Predates = true
		case tag == strictTag:
			m.IsStrict = true
		case tag == wrongTag:
			m.Wrong = decodeWrong(field)
		case tag%2 == 0 && tag != changedKeysTag:
			return Newer("metadata field", uint64(tag))
		}
	}
	return nil
}
