package meta

import (
	"encoding/base64"
	"strings"
	"testing"
)

// Earlier releases refuse an unknown even tag, and skip an odd one.
func TestSortingHasAnEvenTagOnlyWhileRecordsWait(t *testing.T) {
	for field, s := range map[string]Sorting{
		"\x16\x02-t": {IsSorted: true, Topic: "-t", Waits: true},
		"\x15\x02-t": {IsSorted: true, Topic: "-t"},
		"\x15":       {IsSorted: true},
		"\x16":       {Waits: true},
	} {
		text := Meta{Sorting: s}.Encode()
		b, _ := base64.StdEncoding.DecodeString(text)
		if !strings.HasSuffix(strings.TrimRight(string(b), "\x00"), field) {
			t.Errorf("%+v is encoded as %q, want the field %q", s, b, field)
		}
		got, err := DecodeMeta(text)
		if err != nil || got.Sorting != s {
			t.Errorf("%+v is decoded as %+v: %v", s, got.Sorting, err)
		}
	}
}
