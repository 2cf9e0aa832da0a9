//go:build scenarios

package engine

import (
	"os"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// The recordings in internal/testing/everystate lack the rare fields that this metadata has.
func TestMetaOfReleases(t *testing.T) {
	stored, err := os.ReadFile("testdata/metadata-96d1b14")
	if err != nil {
		t.Fatal(err)
	}
	want := meta.Meta{PartitionTime: 1000, Finals: map[string]int64{"a": 900}, TransactionalID: "app-1f-0",
		Inputs: []uint32{7, 8},
		Forgot: true, Clocks: map[meta.Clock]int64{meta.IdleClock(): 1, meta.SentClock(): 2000},
		Times: meta.Times{Stream: meta.Some(950)},
		Parts: []meta.Part{
			{Name: 4, Since: 3, Left: -1, Clocks: [7]int64{-1, -1, -1, -1, -1, -1, -1}},
			{Name: 5, Format: 1 << 40, Log: 9, Retention: 60, Since: -1, Left: 8, Clocks: [7]int64{900, 2, 3, 4, 5, 6, 7}}}}
	if got, err := meta.DecodeMeta(string(stored)); err != nil || !cmp.Equal(got, want) {
		t.Errorf("read %+v, %v", got, err)
	}
	if want := [...]string{"", ":time", ":floor", ":least", "/time", "/number", ":received"}; meta.ClockSuffixes != want {
		t.Errorf("the clocks of a store are %q, but stored metadata means %q", meta.ClockSuffixes, want)
	}
	if got := want.Encode(); got != string(stored) {
		t.Errorf("wrote %s, want %s", got, stored)
	}
}
