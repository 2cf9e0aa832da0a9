package span

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestAlignedWindowsWithAnOffsetEqualAList(t *testing.T) {
	for size := range int64(6) {
		for advance := int64(1); advance <= size; advance++ {
			for offset := range advance {
				compareWithList(t, size, advance, offset)
			}
		}
	}
}

func compareWithList(t *testing.T, size, advance, offset int64) {
	d := func(n int64) time.Duration { return time.Duration(n) * time.Millisecond }
	w := NewAligned(d(size), d(advance)).WithOffset(d(offset - 2*advance))
	var all [][2]int64
	if offset > 0 {
		all = append(all, [2]int64{0, offset})
	}
	for start := offset; start < 40; start += advance {
		all = append(all, [2]int64{start, start + size})
	}
	for now := range int64(20) {
		var got, want [][2]int64
		for start, step, n := w.Starts(now); n > 0; start, n = start+step, n-1 {
			got = append(got, [2]int64{start, w.End(start)})
		}
		from := w.Slice(now)
		to := w.SliceEnd(from)
		for _, x := range all {
			hasTime, hasSlice := x[0] <= now && now < x[1], x[0] <= from && to <= x[1]
			if hasTime {
				want = append(want, x)
			}
			if hasTime != hasSlice || (x[0] <= w.Closed(now)) != (x[1] <= now) {
				t.Fatalf("%v at %d, window %v: slice %d to %d, closed up to %d", w, now, x, from, to, w.Closed(now))
			}
		}
		next := all[slices.IndexFunc(all, func(x [2]int64) bool { return x[0] >= now })][0]
		if !slices.Equal(got, want) || w.Next(now) != next {
			t.Fatalf("%v at %d: %v and then %d, want %v and %d", w, now, got, w.Next(now), want, next)
		}
	}
}

func TestCalendarOffsetIsLocalTime(t *testing.T) {
	for _, c := range []struct {
		unit       Unit
		offset     time.Duration
		start, end string
	}{
		{Day, 18 * time.Hour, "2026-03-28T18:00:00+01:00", "2026-03-29T18:00:00+02:00"},
		{Day, -6 * time.Hour, "2026-10-24T18:00:00+02:00", "2026-10-25T18:00:00+01:00"},
		{Day, 150 * time.Minute, "2026-03-29T03:00:00+02:00", "2026-03-30T02:30:00+02:00"}, // skipped
		{Day, 150 * time.Minute, "2026-10-25T02:30:00+02:00", "2026-10-26T02:30:00+01:00"}, // repeated
		{Day, 18 * time.Hour, "1970-01-01T00:00:00Z", "1970-01-01T18:00:00+01:00"},
		{Week, -2 * time.Hour, "2026-03-22T22:00:00+01:00", "2026-03-29T22:00:00+02:00"},
		{Month, 14 * 24 * time.Hour, "2026-10-15T00:00:00+02:00", "2026-11-15T00:00:00+01:00"},
	} {
		w := NewDated(c.unit, zone(t, "Europe/Berlin"), time.Monday).WithOffset(c.offset)
		start, end := at(t, c.start), at(t, c.end)
		for from := start; from < end; from += hour / 4 {
			for _, now := range []int64{from, from + hour/4 - 1} {
				if got, _, _ := w.Starts(now); got != start || w.End(got) != end || end-start > w.Size() {
					t.Fatalf("%v at %d: %d to %d, want %s to %s", w, now, got, w.End(got), c.start, c.end)
				}
			}
		}
	}
}

func TestBadOffsetsAreFaults(t *testing.T) {
	for want, w := range map[string]Windows{
		"no offset":        NewSliding(time.Hour).WithOffset(time.Minute),
		"of a millisecond": NewAligned(time.Hour, time.Hour).WithOffset(15),
		"of a second":      NewDated(Day, time.UTC, 0).WithOffset(18),
		"as long as":       NewDated(Month, time.UTC, 0).WithOffset(-28 * 24 * time.Hour),
		"no time zone":     NewDated(Day, nil, 0).WithOffset(time.Hour),
		"zero Spec":        Windows{}.WithOffset(time.Hour),
	} {
		if f := w.Faults(); len(f) != 1 || !strings.Contains(f[0].Problem, want) {
			t.Errorf("%v: %v, want %q", w, f, want)
		}
	}
}
