package stores

import (
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/carried"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
)

// offsetWith returns an offset that lists the store "w". Its bookmark has the count 2.
func offsetWith(retention, floor, bookmark int64) meta.Committed {
	var m meta.Meta
	s := m.Standing(meta.NameHash("w"))
	s.Retention, s.Bookmark = retention, meta.Bookmark{At: bookmark, Count: 2}
	s.Clocks[slices.Index(meta.ClockSuffixes[:], meta.FloorSuffix)] = floor
	m.AddStanding(s)
	return meta.Committed{Known: true, Meta: m}
}

// withWindows has a table in slot 0, and the store "w" in slot 1. That keeps entries for 100 ms.
func withWindows(t *testing.T, offsets ...meta.Committed) *world {
	d := windowed("w")
	d.Retention, d.Beyond = 80, 20
	return configure(t, []*state.Decl{keyValue("a"), d}, offsets...)
}

func (w *world) putWindows(starts ...int64) {
	for _, start := range starts {
		w.windows(1).Put("k", time.UnixMilli(start), "v")
	}
}

// starts returns the windows that have not expired.
func (w *world) starts() (all []int64) {
	for start := int64(0); start <= 1000; start += 10 {
		if _, ok := w.windows(1).Get("k", time.UnixMilli(start)); ok {
			all = append(all, start)
		}
	}
	return all
}

func TestEntriesExpireByTheEarlierOfTheLatestEntryAndTheClock(t *testing.T) {
	w := withWindows(t).start()
	e, clock := w.Expiry(1), int64(150)
	equal(t, "horizon without a clock", e.Horizon(500), 401)
	e.SetClock(&clock)
	e.SetCommittedTime(120)
	w.putWindows(50, 60, 500)
	equal(t, "windows", w.starts(), []int64{60, 500})
	equal(t, "horizon of the last commit", e.keep.CommittedHorizon(500, 100), 21)
	clock = 900
	equal(t, "horizon with a later clock", e.Horizon(500), 401)
}

func TestAShorterRetentionAppliesOnlyAfterACommit(t *testing.T) {
	equal(t, "with the same retention", withWindows(t, offsetWith(100, -1, -1)).start().HasShorterRetention(), false)
	w := withWindows(t, offsetWith(300, -1, -1)).start()
	w.Rollback()
	w.putWindows(200, 210, 500)
	equal(t, "shorter", w.HasShorterRetention(), true)
	equal(t, "windows", w.starts(), []int64{210, 500})
	equal(t, "times", w.Expiry(1).Times(false, -1), state.Times{Latest: 500, Expiry: 300, Stream: 500})
	w.commit()
	equal(t, "shorter after a commit", w.HasShorterRetention(), false)
	equal(t, "windows after a commit", w.starts(), []int64{500})
}

func TestALongerRetentionRevivesNothing(t *testing.T) {
	w := withWindows(t).start()
	e, previous := w.Expiry(1), &meta.Part{Retention: 50}
	equal(t, "may revive in an empty store", e.MayRevive(previous), false)
	w.putWindows(0)
	for retention, want := range map[int64]bool{0: false, 99: true, 100: false, 101: false} {
		equal(t, "may revive", e.MayRevive(&meta.Part{Retention: retention}), want)
	}
	equal(t, "may revive in a new store", e.MayRevive(nil), false)
	equal(t, "may revive without a retention", w.Expiry(0).MayRevive(previous), false)

	w.putWindows(450, 460, 500)
	e.KeepExpired(previous)
	equal(t, "windows", w.starts(), []int64{460, 500})
	equal(t, "the floor that is carried", *w.Carried.OperatorClock("w" + meta.FloorSuffix), 451)
	w.putWindows(550)
	equal(t, "windows with the longer retention", w.starts(), []int64{460, 500, 550})
}

func TestAStandbyExpiresEntriesByTheOffsetsOfTheOwner(t *testing.T) {
	w := withWindows(t).start()
	e := w.Expiry(1)
	follow := func(when string, offset meta.Committed, horizon int64) {
		t.Helper()
		w.Carried.Past().Follow([]meta.Committed{offset})
		e.Follow()
		equal(t, when, []int64{e.Horizon(500), e.keep.CommittedHorizon(500, 100)}, []int64{horizon, horizon})
	}
	follow("a longer retention", offsetWith(300, -1, -1), 201)
	follow("a floor", offsetWith(300, 250, -1), 250)
	follow("the floor stays", offsetWith(300, -1, -1), 250)
	follow("a bookmark that no operator has", offsetWith(100, -1, 300), 401)
	w.Bookmark("w")
	follow("a bookmark", offsetWith(100, -1, 320), 320)
	follow("its end", offsetWith(100, -1, -1), 401)
}

func TestNoEntryExpiresFromTheBookmarkOn(t *testing.T) {
	w := withWindows(t, offsetWith(100, -1, 20))
	w.Locations[1].Segment = 10 // rows leave the disk by segments
	w.start()
	e := w.Expiry(1)
	equal(t, "has a bookmark at first", e.HasBookmark(), false)
	b := w.Bookmark("w")
	equal(t, "have bookmarks", []bool{w.Expiry(0).HasBookmark(), e.HasBookmark()}, []bool{false, true})
	w.putWindows(10, 20, 30, 500)
	equal(t, "windows", w.starts(), []int64{20, 30, 500})
	w.commit()

	*b.At, *b.Count = 30, 4
	at, count, committedAt := w.Carried.Bookmark(1)
	equal(t, "carried", []int64{*at, *count, *committedAt}, []int64{30, 4, 20})
	w.checkpoint()
	w.Rollback()
	w.Carried.Rollback()
	equal(t, "windows after a step was rolled back", w.starts(), []int64{20, 30, 500})

	*b.At = -1
	w.commit()
	w.checkpoint()
	equal(t, "committed", *committedAt, -1)
	equal(t, "windows at the end", w.starts(), []int64{500})
	rows, _ := w.Disk.Count(8)
	equal(t, "rows on disk", rows, 1)
}

func TestANewBookmarkHoldsEntriesInTheCommitThatSavesIt(t *testing.T) {
	w := withWindows(t)
	w.Locations[1].Segment = 10 // a commit frees whole segments
	b := w.start().Bookmark("w")
	w.putWindows(10, 20, 30)
	w.commit()

	*b.At, *b.Count = 20, 0
	w.putWindows(500)
	w.commit()
	equal(t, "windows", w.starts(), []int64{20, 30, 500})
}

func TestABookmarkOfAFormerInputReplacesTheTasksOwn(t *testing.T) {
	w := withWindows(t)
	w.Carried = new(carried.New(carried.Config{Sub: w.Sub, Former: offsetWith(100, -1, 20).Meta}))
	w.start().Expiry(1).InheritBookmark()
	key, _ := meta.BookmarkClocks(meta.NameHash("w"))
	equal(t, "carried although no operator has asked", w.Carried.HasClock(key), false)
	b := w.Bookmark("w")
	*b.At, *b.Count = 90, 9
	w.Expiry(1).InheritBookmark()
	equal(t, "bookmark", []int64{*b.At, *b.Count}, []int64{20, 2})
}

func TestTimesSayHowFarAStoreHasCome(t *testing.T) {
	w := withWindows(t).start()
	e, clock := w.Expiry(1), int64(-1)
	w.putWindows(500)
	check := func(when string, got state.Times, expiry, stream int64, isDated bool) {
		t.Helper()
		equal(t, when, got, state.Times{Latest: 500, Expiry: expiry, Stream: stream, IsDated: isDated})
	}
	check("without a clock", e.Times(false, 7), 500, 500, false)
	e.SetClock(&clock)
	check("before a watermark", e.Times(false, -1), -1, 500, false)
	clock = 300
	check("held back", e.Times(false, -1), 300, 300, false)
	check("with a writer", e.Times(true, 0), 300, 0, true)
	check("with a writer that has no time", e.Times(true, -1), 300, 500, true)
	b := w.Bookmark("w")
	check("with nothing left to send", e.Times(true, 400), 300, 400, true)
	*b.At = 0
	check("with a bookmark", e.Times(true, 400), 99, 99, true)
	*b.At = 250
	check("with a bookmark after the clock", e.Times(true, 320), 300, 320, true)
	w.Sub.Stores[1].Layout.Form = state.BySession
	check("of sessions", e.Times(true, 320), 300, 320, false)
}
