package meta_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kolkstreams/kolk/internal/engine/meta"
)

var someRemarks = meta.Remarks{Writes: []uint32{7, 1 << 31}, Unjoined: 300, Predates: true,
	Lost:   map[string]meta.Lost{"late": {Records: 1938, Last: 1_700_000_000_000}, "no_row": {Records: 1, Last: 5}},
	Chosen: &meta.Chosen{Since: 1_700_000_000, Last: map[uint32]int64{1 << 31: 1_699_999_999, 3: 1_700_000_060}}}

func TestRemarksAreReadAgain(t *testing.T) {
	m := someMeta
	m.Remarks = someRemarks
	if got, err := meta.DecodeMeta(m.Encode()); err != nil || !cmp.Equal(got, m) {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestRemarksNeverTakeTheRoomOfOtherFields(t *testing.T) {
	kept := 0
	for n := 2500; n < 3100; n++ {
		plain := someMeta
		plain.TransactionalID = strings.Repeat("x", n)
		m := plain
		m.Remarks = someRemarks
		text := m.Encode()
		got, err := meta.DecodeMeta(text)
		if err != nil {
			t.Fatal(err)
		}
		if len(got.Writes) > 0 && len(text) <= meta.MaxMeta && cmp.Equal(got, m) {
			kept++
		} else if text != plain.Encode() {
			t.Fatalf("with an id of %d bytes, remarks have changed the rest: %+v", n, got)
		}
	}
	if kept == 0 || kept == 600 {
		t.Errorf("%d of 600 have remarks, so the limit was not met", kept)
	}
}

func TestFullListOfChosenTopicsSaysSinceWhenItIsComplete(t *testing.T) {
	var all meta.Chosen
	for topic := range uint32(103) {
		all = all.With(meta.Chosen{Last: map[uint32]int64{topic: 1000 + int64(topic), 0: 2000}})
	}
	if len(all.Last) != 100 || all.Since != 1004 || all.Last[0] != 2000 || all.Last[4] != 1004 {
		t.Errorf("got %+v", all)
	}
}
