//go:build scenarios

package everystate_test

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/order"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/instance/peercopy"
)

// These are the single messages that came with c69c8e81: see messages_test.go.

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
