//go:build scenarios

package everystate_test

import (
	"encoding/json/v2"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/control"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/order"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/instance/correction"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/instance/peercopy"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/backfilled"
)

// These tests have the rare fields that no recorded application has left. The release's code has
// encoded the same values.

// noLongerWritten matches the members of an acknowledgement on which no release since 0.5.0 acts.
var noLongerWritten = regexp.MustCompile(`,"StandIn":"[^"]*"|,"HasDigest":true`)

// message returns a message of the first release that has it. It must equal what this build has
// written.
func message(t *testing.T, name, written string) string {
	t.Helper()
	files, err := filepath.Glob("testdata/*/messages/" + name)
	if len(files) != 1 {
		t.Fatalf("the message %s is in the files %q: %v", name, files, err)
	}
	stored, err := os.ReadFile(files[0])
	if err != nil {
		t.Fatal(err)
	}
	if written != noLongerWritten.ReplaceAllString(string(stored), "") {
		t.Errorf("%s: wrote %s, want %s", name, written, stored)
	}
	return string(stored)
}

func TestMarksAndRemarksOfReleases(t *testing.T) {
	times := &meta.Marks{Watermark: meta.Some(0), FirstCall: meta.Some(200), Nudged: meta.Some(400)}
	for i, kind := range []meta.MarkKind{meta.Hold, meta.ClockTime, meta.DueTime, meta.IdleFrom, meta.SetBackTime,
		meta.LatestTime, meta.SentTime} {
		times.Set(kind.Of("a"), int64(600+200*i))
	}
	times.Set(meta.Hold.Of("nothing"), math.MaxInt64)
	for name, want := range map[string]meta.Meta{
		"marks-times":  {Marks: times},
		"marks-calls":  {Marks: &meta.Marks{HasCalls: true}},
		"marks-timers": {Marks: &meta.Marks{HasTimers: true}},
		"marks-cut":    {Marks: &meta.Marks{LacksTimes: true}},
		"remarks": {Remarks: meta.Remarks{Writes: []uint32{1, 1 << 31}, Unjoined: 300,
			Lost:   map[string]meta.Lost{"late": {Records: 200, Last: 5000}, "skipped": {Records: 1, Last: 6000}},
			Chosen: &meta.Chosen{Since: 100, Last: map[uint32]int64{7: 400, 8: 150}}}},
	} {
		want.PartitionTime = 1000
		got, err := meta.DecodeMeta(message(t, name, want.Encode()))
		if diff := cmp.Diff(want, got, cmpopts.EquateEmpty()); err != nil || diff != "" {
			t.Errorf("%s: %v (-want +read):\n%s", name, err, diff)
		}
	}
}

func TestMarksWithTag2OfReleases(t *testing.T) {
	stored, err := os.ReadFile("testdata/0fb7daf8/messages/marks-due")
	if err != nil {
		t.Fatal(err)
	}
	got, err := meta.DecodeMeta(string(stored))
	want := meta.Meta{PartitionTime: 1000, Marks: &meta.Marks{HasLimits: true}}
	if diff := cmp.Diff(want, got, cmpopts.EquateEmpty()); err != nil || diff != "" {
		t.Errorf("%v (-want +read):\n%s", err, diff)
	}
}

func TestLockOfReleases(t *testing.T) {
	m, err := meta.DecodeMeta(message(t, "lock", cluster.Lock("reset", []uint32{7})))
	if command := m.Lock(); err != nil || command != "reset" {
		t.Errorf("the lock is that of %q: %v", command, err)
	}
}

func TestControlRecordsOfReleases(t *testing.T) {
	at := time.Unix(1_700_000_000, 0).UTC()
	sameJSON(t, "role", pause.Role{IsLive: true, IsStarted: true, Of: "a", Heir: "b", HeirGeneration: 2, Pause: "id",
		Between: []string{"loop"}, Starts: pause.Offsets{"out": {1: 5}}, Copied: at, AlwaysCut: true,
		Unchecked: []string{"s"}})
	sameJSON(t, "request", pause.Request{Holder: "h", Reason: "r", At: pause.Offsets{"a": {0: 1}},
		Others: pause.Offsets{"b": {1: 2}}, Clocks: pause.Offsets{"s": {2: 3}}, Flushes: true, NoDrain: true,
		StopsNone: true, Version: 1, ID: "id", Since: at, Lease: 4})
	sameJSON(t, "ack", pause.Ack{Epoch: 1 << 63, Process: "p", Partition: 1, Next: map[string]int64{"a": 2},
		IsBlocked: true, Time: 3, Between: []string{"loop"}, Survey: 4, Outputs: []string{"out"},
		Chosen: &meta.Chosen{Since: 5, Last: map[uint32]int64{6: 7}},
		Clocks: map[string]clocks.StoreClock{"s": {Now: 8, Due: 9, Delay: 10, HasCalls: true, Oldest: 11,
			SendsWindows: true, Outputs: []string{"out"}, Digest: 12,
			Holder: &clocks.Holder{Now: 13, Due: 14, Waits: 15, ClosesWindows: true, CanFlush: true, HasLimit: true,
				SideWaits: [2]int64{16, 17}, Overdue: [2]uint64{18, 19}}}}})
	sameJSON(t, "reset", control.Reset{Time: at, AtEnd: []string{"loop"}, Heir: "b", HeirGeneration: 2,
		Before: &control.Reset{Ends: map[string]control.Ends{"out": {ID: [16]byte{1}, Offsets: map[int32]int64{2: 3}}}}})
	sameJSON(t, "journal", correction.Entry{ID: "id", Time: at, Op: correction.Erase, Store: "s", Partition: 1,
		KeyHash: "hash", Tail: 2, Window: at.Add(-time.Hour), Rows: 3, Offsets: map[string]int64{"a": 4}, Reason: "r"})
}

var fullStamp = order.Stamp{Writer: 300, Flags: order.Inexact | order.OtherClock,
	Place: order.Place{Time: order.Beginning + 5, Source: 2<<32 | 0xfffffff0, Partition: 7, Offset: 1 << 40,
		Path: order.Path(0).Result(3).Result(1)}}

func TestStampsOfReleases(t *testing.T) {
	for name, want := range map[string]order.Stamp{"stamp": fullStamp, "stamp-unordered": order.Unordered(),
		"stamp-set-back": {Flags: order.SetBack}} {
		got, ok := order.ParseStamp([]byte(message(t, name, string(want.Append(nil)))))
		if !ok || got != want {
			t.Errorf("%s: read %+v, want %+v", name, got, want)
		}
	}
}

func TestCursorsClocksAndPositionsOfReleases(t *testing.T) {
	n := meta.Some
	idle := &meta.Marks{Advanced: n(200), Trusted: n(400), Lag: n(800), LagFrom: n(1000)}
	for kind, at := range map[meta.MarkKind]int64{meta.LastTimer: 0, meta.IdleTo: 600, meta.Estimated: 1200,
		meta.ClockLag: 1400, meta.NewestTime: 1600} {
		idle.Set(kind.Of("a"), at)
	}
	for name, want := range map[string]meta.Meta{
		"marks-places": {Marks: &meta.Marks{LoadEnd: n(800), Order: meta.Order{Place: n(0), NextPlace: n(200), Cut: n(400),
			Peeked: n(600), SetsBack: n(1000), Disorder: n(1200), Skew: n(1400)}}},
		"marks-idle":   {Marks: idle},
		"cursor":       {Cursor: &order.Cursor{Seen: 500, Last: order.Entry{At: 400, Stamp: fullStamp}}},
		"cursor-empty": {Cursor: new(order.Cursor)},
		"predates":     {Remarks: meta.Remarks{Writes: []uint32{1}, Predates: true}},
		"positions":    {Positions: []meta.Position{{Log: meta.PositionKey("a", [16]byte{1}), Next: 300}, {Log: 1 << 31}}},
		"entries":      {Source: meta.Source{Began: n(1), LoadedCount: n(2), TaskCount: n(3)}},
		"clocks": {Clocks: map[meta.Clock]int64{meta.RemovedClock(7): 1, meta.OlderClock("s", "t"): 2,
			meta.InheritedClock("s", graph.Topic{Name: "t", Repartition: true}): 3}},
	} {
		want.PartitionTime = 1000
		got, err := meta.DecodeMeta(message(t, name, meta.WithPositions(want.Encode(), want.Positions)))
		if diff := cmp.Diff(want, got, cmpopts.EquateEmpty(), cmpopts.IgnoreUnexported(order.Entry{})); err != nil || diff != "" {
			t.Errorf("%s: %v (-want +read):\n%s", name, err, diff)
		}
	}
}

func TestUndecidedResetOfReleases(t *testing.T) {
	m, err := meta.DecodeMeta(message(t, "undecided", cluster.Undecided()))
	if err != nil || !cluster.IsUndecided(&m) {
		t.Errorf("read %+v, %v", m, err)
	}
}

func TestRouteForCopiesOfReleases(t *testing.T) { message(t, "copy-path", peercopy.Path) }

func TestRequestsToEndAndToBackfillOfReleases(t *testing.T) {
	round := progress.Round{Input: 1, Goal: 2, Depth: 3, Planned: 4}
	sameJSON(t, "request-end", pause.Request{Holder: pause.UntilEnd, End: &pause.End{Round: round, IsDone: true},
		Backfill: 5, Version: 1, ID: "id", Since: time.Unix(1_700_000_000, 0).UTC()})
	sameJSON(t, "ack-end", pause.Ack{Reopens: true, Remains: &progress.Remains{Committed: round, Newest: 5, IsBusy: true,
		Waiting: []progress.Waiting{{Node: "n", Depth: 6, First: 7, Last: 8, AreTimers: true}}}})
}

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

func TestMarksOfStrictTopologiesErasuresAndBackfillsOfReleases(t *testing.T) {
	strict := meta.Meta{PartitionTime: 1000, Remarks: meta.Remarks{Writes: []uint32{1}, IsStrict: true}}
	m, err := meta.DecodeMeta(message(t, "strict", strict.Encode()))
	if err != nil || !m.IsStrict {
		t.Errorf("read %+v, %v", m, err)
	}
	header := new(current.Erasure).Mark(nil)[0]
	message(t, "erasure-header", header.Key+"="+string(header.Value))
	sameJSON(t, "request-awaits", pause.Request{Backfill: 5, AwaitsAll: true, Version: 1, ID: "id",
		Since: time.Unix(1_700_000_000, 0).UTC()})
}

func sameJSON[T any](t *testing.T, name string, want T) {
	t.Helper()
	written, err := json.Marshal(want)
	if err != nil {
		t.Fatal(err)
	}
	var got T
	err = json.Unmarshal([]byte(message(t, name+".json", string(written))), &got)
	if diff := cmp.Diff(want, got, cmpopts.EquateEmpty(), cmpopts.IgnoreUnexported(pause.Role{})); err != nil || diff != "" {
		t.Errorf("%s: %v (-want +read):\n%s", name, err, diff)
	}
}
