package meta_test

import (
	"os"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// The file has one offset for each of many sets of names that the simulator's histories have
// committed, before the names became fields.
func TestRecordedMetadataIsEncodedAsItWas(t *testing.T) {
	text, err := os.ReadFile("testdata/recorded.txt")
	if err != nil || len(text) == 0 {
		t.Fatalf("%d bytes, %v", len(text), err)
	}
	for stored := range strings.FieldsSeq(string(text)) {
		m, err := meta.DecodeMeta(stored)
		if got := meta.WithPositions(m.Encode(), m.Positions); err != nil || got != stored {
			t.Errorf("%s became %s, %v", stored, got, err)
		}
		if len(m.Unknown) > 0 {
			t.Errorf("%s has entries without a field: %v", stored, m.Unknown)
		}
	}
}
