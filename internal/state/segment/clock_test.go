package segment_test

import (
	"fmt"
	"testing"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/segment"
	"github.com/kolkstreams/kolk/store/memstore"
)

func TestClock(t *testing.T) {
	backend := memstore.New()
	open := func() *segment.Clock {
		c := segment.NewClock(state.Env{Slot: 4, Segment: 30, Backend: backend}, 60)
		if err := c.Read(); err != nil {
			t.Fatal(err)
		}
		return &c
	}
	c := open()
	check := func(what string, latest, horizon, committed int64) {
		t.Helper()
		if c.Latest() != latest || c.Horizon() != horizon || c.CommittedHorizon() != committed {
			t.Errorf("%s: %d, horizon %d, committed %d; want %d, %d, %d", what, c.Latest(), c.Horizon(), c.CommittedHorizon(),
				latest, horizon, committed)
		}
	}
	checkpoint := func() {
		t.Helper()
		if err := backend.Apply(c.Freeze(), nil); err != nil {
			t.Fatal(err)
		}
		backend.Switch()
		c.Applied()
	}
	check("new", -1, -60, -60)
	c.Observe(100)
	c.Observe(70)
	check("after a write", 100, 41, -60)
	c.Rollback()
	check("after an abort", -1, -60, -60)
	c.Observe(100)
	c.Commit()
	checkpoint()
	if c.Freeze() != nil {
		t.Error("a time that the backend has is written again")
	}
	c.Restore(110)
	check("after a restored record", 110, 51, 51)
	c = open()
	check("opened again", 100, 41, 41)
}

func TestSegmentsExpireAsAWhole(t *testing.T) {
	backend := memstore.New()
	var batches []state.SegmentBatch
	for n := range int64(4) {
		batches = append(batches, state.SegmentBatch{Segment: state.Segment{Slot: 4, Number: n},
			Rows: []state.Row{{Key: []byte("k"), Value: []byte("v")}}})
	}
	if err := backend.ApplySegments(nil, batches, nil, nil); err != nil {
		t.Fatal(err)
	}
	backend.Switch()
	c := segment.NewClock(state.Env{Slot: 4, Segment: 30, Backend: backend}, 60)
	for at, want := range map[int64]string{88: "[]", 89: "[{4 0}]", 118: "[{4 0}]", 119: "[{4 0} {4 1}]"} {
		c = segment.NewClock(state.Env{Slot: 4, Segment: 30, Backend: backend}, 60)
		c.Restore(at)
		if got := fmt.Sprint(c.Expired()); got != want {
			t.Errorf("at %d the segments %s have expired, want %s", at, got, want)
		}
	}
	for at, want := range map[int64]int64{-1: -1, 0: 0, 29: 0, 30: 1} {
		if got := c.Number(at); got != want {
			t.Errorf("time %d is in segment %d, want %d", at, got, want)
		}
	}
	if first, last := c.Bounds(2); first != 60 || last != 89 {
		t.Errorf("segment 2 has times %d to %d", first, last)
	}
	if _, last := c.Bounds(c.Number(1<<63 - 1)); last != 1<<63-1 {
		t.Errorf("the last segment ends at %d", last)
	}
}

func TestBackendWithoutSegments(t *testing.T) {
	c := segment.NewClock(state.Env{Backend: struct{ state.Backend }{memstore.New()}}, 60)
	if c.Read() == nil {
		t.Error("a clock reads a backend without segments")
	}
}
