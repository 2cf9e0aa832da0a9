//go:build scenarios

package everystate_test

import (
	"encoding/json/v2"
	"math"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/control"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/instance/correction"
	"github.com/kolkstreams/kolk/internal/instance/pause"
)

// These tests have the rare fields that no recorded application has left. The release's code has
// encoded the same values.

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
	if written != string(stored) {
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
		"marks-due":    {Marks: &meta.Marks{HasLimits: true, HoldsDue: true}},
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
			StandIn: "t", SendsWindows: true, Outputs: []string{"out"}, Digest: 12, HasDigest: true,
			Holder: &clocks.Holder{Now: 13, Due: 14, Waits: 15, ClosesWindows: true, CanFlush: true, HasLimit: true,
				SideWaits: [2]int64{16, 17}, Overdue: [2]uint64{18, 19}}}}})
	sameJSON(t, "reset", control.Reset{Time: at, AtEnd: []string{"loop"}, Heir: "b", HeirGeneration: 2,
		Before: &control.Reset{Ends: map[string]control.Ends{"out": {ID: [16]byte{1}, Offsets: map[int32]int64{2: 3}}}}})
	sameJSON(t, "journal", correction.Entry{ID: "id", Time: at, Op: correction.Erase, Store: "s", Partition: 1,
		KeyHash: "hash", Tail: 2, Window: at.Add(-time.Hour), Rows: 3, Offsets: map[string]int64{"a": 4}, Reason: "r"})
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
