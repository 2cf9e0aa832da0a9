package meta_test

import (
	"bytes"
	"encoding/base64"
	"math"
	"strconv"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"pgregory.net/rapid"

	"github.com/kolkstreams/kolk/internal/engine/meta"
)

func marked(marks meta.Marks) meta.Meta {
	m := someMeta
	m.Marks = &marks
	return m
}

func TestMarksRoundTrip(t *testing.T) {
	at := rapid.OneOf(rapid.Int64(), rapid.SampledFrom([]int64{-1, 0, math.MinInt64, math.MaxInt64}))
	rapid.Check(t, func(t *rapid.T) {
		is := rapid.SliceOfN(rapid.Bool(), 3, 3).Draw(t, "flags")
		m := marked(meta.Marks{HasCalls: is[0], HasTimers: is[1], HasLimits: is[2],
			Nudged: meta.Some(at.Draw(t, "nudged"))})
		for owner, at := range rapid.MapOfN(rapid.String(), at, 0, 20).Draw(t, "times") {
			m.Marks.Set(meta.ClockTime.Of(owner), at)
		}
		m.PartitionTime = at.Draw(t, "base")
		got, err := meta.DecodeMeta(m.Encode())
		if d := cmp.Diff(m, got, cmpopts.EquateEmpty()); d != "" || err != nil {
			t.Fatal(d, err)
		}
	})
}

func TestMarksOfTag2AreReadAndWrittenAgainWithTag1(t *testing.T) {
	want := marked(meta.Marks{HasLimits: true})
	raw, _ := base64.StdEncoding.DecodeString(want.Encode())
	at := bytes.LastIndex(raw, []byte("\x01\x01\x04")) // tag, length and flags
	if at < 0 {
		t.Fatalf("no field with tag 1 in %q", raw)
	}
	raw[at] = 2
	got, err := meta.DecodeMeta(base64.StdEncoding.EncodeToString(raw))
	if err != nil || !got.Marked().HasLimits || got.Encode() != want.Encode() {
		t.Errorf("read %+v, %v, want %+v", got.Marks, err, want.Marks)
	}
}

func TestMarksWithoutRoomKeepWhatOtherTasksNeed(t *testing.T) {
	for _, flags := range []meta.Marks{{}, {HasCalls: true}, {HasLimits: true}} {
		m := marked(flags)
		m.Times.Owed = meta.Some(8)
		for owner := range meta.MaxMeta {
			m.Marks.Set(meta.ClockTime.Of(strconv.Itoa(owner)), 7)
		}
		m.Marks.Nudged, m.Marks.Watermark, flags.Watermark = meta.Some(5), meta.Some(6), meta.Some(6)
		m.Marks.Set(meta.Hold.Of("orders"), 9)
		flags.Set(meta.Hold.Of("orders"), 9)
		flags.LacksTimes = true
		got, err := meta.DecodeMeta(m.Encode())
		if err != nil || len(m.Encode()) > meta.MaxMeta {
			t.Fatalf("%d bytes, %v", len(m.Encode()), err)
		}
		if !cmp.Equal(got.Marks, &flags, cmpopts.EquateEmpty()) || got.HasCalls() != flags.HasCalls ||
			got.FormerHold() != 7 {
			t.Errorf("%+v became %+v; under way: %v; hold %d", flags, got.Marks, got.HasCalls(), got.FormerHold())
		}
	}
}

func TestOffsetWithoutMarksHasFormerHolds(t *testing.T) {
	n := meta.Some
	for want, m := range map[int64]meta.Meta{
		// That step is done.
		math.MaxInt64: {Step: meta.Step{From: n(1)}, Clocks: map[meta.Clock]int64{meta.IdleClock(): 2}},
		-1:            {Times: meta.Times{Owed: n(0)}},
		20:            {Clocks: map[meta.Clock]int64{meta.OperatorClock(":due:a"): 30, meta.OperatorClock(":due:b"): 20}},
		40:            {Times: meta.Times{Stream: n(40)}},
		10:            {Times: meta.Times{Stream: n(50)}, Step: meta.Step{Done: n(50), From: n(10)}},
	} {
		m.PartitionTime = 50
		if m.FormerHold() != want {
			t.Errorf("%+v: %d, want %d", m, m.FormerHold(), want)
		}
	}
}

func TestNothingWasSentBeforeTheFirstRecord(t *testing.T) {
	if m := (meta.Meta{PartitionTime: -1}); m.LatestSent() != -1 || m.Watermark() != -1 {
		t.Errorf("the latest time sent is %d, and the watermark %d", m.LatestSent(), m.Watermark())
	}
}
