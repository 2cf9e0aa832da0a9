//go:build scenarios

package query

import (
	"bytes"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/kolkstreams/kolk/internal/codec/wire"
	"github.com/kolkstreams/kolk/internal/state"
)

func TestRequestsOfReleases(t *testing.T) {
	stored, err := os.ReadFile("testdata/requests-96d1b14")
	if err != nil {
		t.Fatal(err)
	}
	requests := wire.Reader{Rest: stored}
	for _, want := range []state.Question{{Op: state.OpGet, Key: []byte("k")}, {Op: state.OpRange, From: []byte("a"), To: []byte("z")},
		{Op: state.OpFetch, Key: []byte("k"), Lo: -1, Hi: 1000}, {Op: state.OpAll}} {
		request := requests.Counted()
		if format, got, err := readQuestion(request); err != nil || format != "format" || !cmp.Equal(got, want, cmpopts.EquateEmpty()) {
			t.Errorf("read %q, %+v, %v; want %+v", format, got, err, want)
		}
		if got := appendQuestion(nil, "format", &want); !bytes.Equal(got, request) {
			t.Errorf("wrote %x, want %x", got, request)
		}
	}
	if _, _, err := readQuestion([]byte{wireVersion + 1}); err == nil || !strings.Contains(err.Error(), "written by a newer kolk") {
		t.Errorf("a later version: %v", err)
	}
}

func TestVersion2RequestOfReleases(t *testing.T) {
	want := state.Question{Op: state.OpChange, Key: []byte("k"), Lo: -1, Hi: 1000, IsReverse: true,
		Seen: &state.Seen{Position: 7, Digest: 1 << 63}, Others: []int32{2, 300}, Next: []string{"c", "d"},
		After:   []state.Mark{{Topic: "a", ID: [16]byte{1, 2}, Next: 5}, {Topic: "a", ID: [16]byte{1, 2}, Partition: 1, Next: 6}},
		Unblock: []state.Mark{{Topic: "b", Partition: 2, Next: 8}}, Since: []state.Mark{{Topic: "c", Partition: 3, Next: 9}}}
	written := appendQuestion(nil, "format", &want)
	stored, err := os.ReadFile("testdata/request-0fb7daf8")
	if err != nil {
		t.Fatal(err)
	}
	format, got, err := readQuestion(stored)
	if err != nil || format != "format" || !cmp.Equal(got, want, cmpopts.EquateEmpty()) {
		t.Errorf("read %q, %+v, %v; want %+v", format, got, err, want)
	}
	if !bytes.Equal(written, stored) {
		t.Errorf("wrote %x, want %x", written, stored)
	}
}

func TestResponseOfReleases(t *testing.T) {
	stored, err := os.ReadFile("testdata/response-96d1b14")
	if err != nil {
		t.Fatal(err)
	}
	entry, equal := state.Found{Key: []byte("k"), Value: []byte("value"), At: 1000, Lo: -1, Hi: 2000}, false
	err = readEntries(bytes.NewReader(stored), func(got state.Found) bool {
		equal = cmp.Equal(got, entry)
		return true
	})
	if !equal || !errors.Is(err, state.ErrMoved) {
		t.Errorf("the entry is equal: %v; the end: %v", equal, err)
	}
	got := appendBytes(appendBytes(append(append(appendEntry(nil, entry), entry.Value...), wireError), "moved"), "gone")
	if !bytes.Equal(got, stored) {
		t.Errorf("wrote %x, want %x", got, stored)
	}
}
