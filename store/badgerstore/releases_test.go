package badgerstore

import (
	"bytes"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/state"
)

func TestRecordOfReleases(t *testing.T) {
	want := &record{number: 7, slots: map[uint16]count{0: {1, 2}, 300: {400, 50_000}}, data: []byte("data"),
		segments: []segmentInfo{{state.Segment{Slot: 2, Number: 1000}, count{3, 4}, 5}}}
	for _, release := range []string{"098006a", "96d1b14"} {
		stored, err := os.ReadFile("testdata/record-" + release)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := decodeRecord(stored, 7); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: read %+v, %v", release, got, err)
		}
		if got := want.encode(); !bytes.Equal(got, stored) {
			t.Errorf("wrote %x, and %s wrote %x", got, release, stored)
		}
	}
}

func TestMarkOfANewerKolk(t *testing.T) {
	if why := (&mark{Format: markFormat + 1, State: clean}).distrust(""); !strings.Contains(why, "written by a newer kolk") {
		t.Errorf("got %q", why)
	}
}
