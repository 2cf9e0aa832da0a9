package rank

import (
	"bytes"
	"encoding/binary"

	"github.com/kolkstreams/kolk/internal/state/element"
)

// IsBoardRow is state.Erasure.IsMember for the index of a Board.
func IsBoardRow(name, key []byte) bool {
	_, id, _ := element.Cut(name)
	return !element.IsAuxiliary(name) && isID(id, key)
}

// IsTallyRow is state.Erasure.IsMember for a Tally.
func IsTallyRow(name, key []byte) bool {
	_, rest, _ := element.Cut(name)
	_, n := binary.Uvarint(rest)
	if element.IsAuxiliary(name) || n <= 0 || n == len(rest) {
		return false
	}
	return rest[n] == tallyRow && isID(rest[n+1:], key)
}

func isID(id, key []byte) bool {
	var buffer [128]byte
	return bytes.Equal(id, AppendID(buffer[:0], key))
}
