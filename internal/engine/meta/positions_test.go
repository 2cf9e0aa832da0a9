package meta

import (
	"slices"
	"strings"
	"testing"
)

func TestPositionsTakeOnlySpareRoomAndAreNotEncodedAgain(t *testing.T) {
	positions := []Position{{Log: 7, Next: 1 << 40}, {Log: 8, Next: 0}}
	for length, want := range map[int][]Position{0: positions, 1: positions, 2: positions, 3030: nil} {
		plain := Meta{TransactionalID: strings.Repeat("x", length)}.Encode()
		text := WithPositions(plain, positions)
		m, err := DecodeMeta(text)
		if err != nil || !slices.Equal(m.Positions, want) {
			t.Errorf("id of %d bytes: positions %v, error %v", length, m.Positions, err)
		}
		if len(text) > MaxMeta || strings.Contains(text, "=") || m.Encode() != plain {
			t.Errorf("id of %d bytes: %q is encoded again as %q", length, text, m.Encode())
		}
	}
}
