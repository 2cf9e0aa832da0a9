package meta_test

import (
	"bytes"
	"encoding/base64"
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
		if got := meta.WithPositions(m.Encode(), m.Positions); err != nil || got != stored && !differsInTagOfMarks(stored, got) {
			t.Errorf("%s became %s, %v", stored, got, err)
		}
		if len(m.Unknown) > 0 {
			t.Errorf("%s has entries without a field: %v", stored, m.Unknown)
		}
	}
}

// differsInTagOfMarks reports whether the only difference is one byte that was 2 and is now 1.
func differsInTagOfMarks(stored, got string) bool {
	was, _ := base64.StdEncoding.DecodeString(stored)
	now, _ := base64.StdEncoding.DecodeString(got)
	for i := range min(len(was), len(now)) {
		if was[i] != now[i] {
			return was[i] == 2 && now[i] == 1 && bytes.Equal(was[i+1:], now[i+1:])
		}
	}
	return false
}
