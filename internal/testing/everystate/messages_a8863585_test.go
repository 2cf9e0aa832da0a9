//go:build scenarios

package everystate_test

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/order"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/backfilled"
)

// These are the single messages that the code of a8863585 has encoded: see messages_test.go.

func TestWaitInStampsOfReleases(t *testing.T) {
	want := fullStamp
	want.Waited = 70_000
	got, ok := order.ParseStamp([]byte(message(t, "stamp-waited", string(want.Append(nil)))))
	if !ok || got != want {
		t.Errorf("read %+v, want %+v", got, want)
	}
}

func TestOpenWindowsWaitsAndGapsOfReleases(t *testing.T) {
	n := meta.Some
	waits := &meta.Marks{Overtaken: n(200), Order: meta.Order{Place: n(0), Least: n(400), LeastEnd: n(600)}}
	waits.Set(meta.NewestLag.Of("a"), 800)
	part := func(name uint32, open state.OpenWindows) meta.Part {
		return meta.Part{Name: name, Format: 1 << 40, Since: -1, Left: -1, Clocks: [7]int64{-1, -1, -1, -1, -1, -1, -1},
			Open: open}
	}
	const hopping = "hopping(1h0m0s,10m0s)"
	for name, want := range map[string]meta.Meta{
		"marks-waits": {Marks: waits},
		"open-windows": {Parts: []meta.Part{
			part(4, state.OpenWindows{Shape: hopping, Overlaps: true, First: -3_000_000, Last: 0}),
			part(5, state.OpenWindows{}),
			part(6, state.OpenWindows{Shape: "daily(Europe/Berlin)", First: -3_600_000, Last: 82_800_000}),
			part(7, state.OpenWindows{Shape: hopping, Overlaps: true, First: 600_000, Last: 1_200_000})}},
		"clocks-gaps": {Clocks: map[meta.Clock]int64{meta.GapMoved.Clock(): 1, meta.GapAbsent.Clock(): 2,
			meta.GapBehind.Clock(): 3, meta.GapUnread.Clock(): 4, meta.GapChangelog.Clock(): 5, meta.GapCopied.Clock(): 6}},
		"clocks-tombstones": {Clocks: map[meta.Clock]int64{meta.LoadClock("t"): 1, meta.DeletesClock("t"): 2}},
	} {
		want.PartitionTime = 1000
		got, err := meta.DecodeMeta(message(t, name, want.Encode()))
		if diff := cmp.Diff(want, got, cmpopts.EquateEmpty()); err != nil || diff != "" {
			t.Errorf("%s: %v (-want +read):\n%s", name, err, diff)
		}
	}
}

func TestGoalsOfSubTopologiesOfReleases(t *testing.T) {
	round := progress.Round{Goal: 2, Depth: 3, Planned: 4}
	sameJSON(t, "request-goals", pause.Request{Holder: pause.UntilEnd, End: &pause.End{Round: round, Goals: map[int]int64{1: 5}},
		Version: 1, ID: "id", Since: time.Unix(1_700_000_000, 0).UTC()})
	sameJSON(t, "ack-goals", pause.Ack{Remains: &progress.Remains{Committed: round, Newest: 5, Sub: 1}})
}

// The note has only hashes of the records that failed, so these must stay the same too.
func TestNoteOfABackfillOfReleases(t *testing.T) {
	note := backfilled.Note{Stamp: 1, Inputs: map[string][]backfilled.Range{"a": {{From: 2, End: 3}}}, Since: 4,
		Earlier: map[string]int64{"s": 5}, Kept: map[string]int64{"t": 6}, IsDoubted: true,
		Failures: backfilled.Failures{IsCut: true}}
	note.Failures.Add("n", backfilled.Record{Topic: "a", Partition: 7, Offset: 8, Time: 9})
	note.Failures.Add("n", backfilled.Record{Topic: "r", IsInternal: true, Key: []byte("k"), Value: []byte("v"), Time: 10})
	sameJSON(t, "backfill", note)
}
