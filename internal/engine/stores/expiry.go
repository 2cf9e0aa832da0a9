package stores

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/carried"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// Expiry says which entries of one store count as expired. The store reads it as a state.Keep.
type Expiry struct {
	slot  int
	decl  *state.Decl
	facts *carried.Facts
	live  state.Live
	keep  state.Keep
}

func newExpiry(slot int, d *state.Decl, facts *carried.Facts) *Expiry {
	e := &Expiry{slot: slot, decl: d, facts: facts,
		keep: state.Keep{Floor: -1, Cell: d.Cell, Retention: facts.Past().LongerRetention(slot)}}
	if d.HasRetention() {
		facts.BindFloor(slot, &e.keep.Floor)
	}
	return e
}

// retention returns the declared one, in ms.
func (e *Expiry) retention() int64 { return e.decl.Retention + e.decl.Beyond }

// SetClock makes entries expire by a clock, where that is earlier than the latest entry.
func (e *Expiry) SetClock(now *int64) { e.keep.Clock = now }

// SetCommittedTime says what that clock showed at the last commit.
func (e *Expiry) SetCommittedTime(at int64) { e.keep.Committed = at }

// Horizon returns the earliest time whose entries have not expired, if the latest entry has the
// time observed.
func (e *Expiry) Horizon(observed int64) int64 { return e.keep.Horizon(observed, e.retention()) }

// HasShorterRetention reports whether a deploy has shortened the retention of a store, and the task
// has not committed since. The former retention still applies, so that operators can first send the
// results that are due at once.
func (s *Set) HasShorterRetention() bool {
	return slices.ContainsFunc(s.expiry, func(e *Expiry) bool { return e.keep.Retention > 0 })
}

// MayRevive reports whether the store has entries, and a longer retention than an offset lists for
// it. Entries that had expired would then come back. previous may be nil.
func (e *Expiry) MayRevive(previous *meta.Part) bool {
	if previous == nil || !e.decl.HasRetention() {
		return false
	}
	isLonger := previous.Retention > 0 && previous.Retention < e.retention()
	ageing, ok := e.live.(state.Ageing)
	return isLonger && ok && ageing.Observed() >= 0
}

// KeepExpired is called if MayRevive holds. What has expired by the former retention stays expired.
func (e *Expiry) KeepExpired(previous *meta.Part) {
	observed := e.live.(state.Ageing).Observed()
	e.keep.Floor = max(e.keep.Floor, e.keep.Horizon(observed, previous.Retention))
}

// Follow makes the store of a standby expire entries by the offsets that carried.Past has now.
func (e *Expiry) Follow() {
	past := e.facts.Past()
	retention, floor := past.Retention(e.slot)
	e.keep.Retention, e.keep.Floor = retention, max(e.keep.Floor, floor)
	if e.HasBookmark() {
		*e.keep.Held = past.Bookmark(e.slot).At
		e.commitBookmark()
	}
}

// Times says how far the store has come, if it is a state.Ageing. Uncommitted writes count.
// hasWriter is set if an operator with a clock writes the store, and written is then its time or
// -1.
func (e *Expiry) Times(hasWriter bool, written int64) (at state.Times) {
	at.Latest = e.live.(state.Ageing).Observed()
	at.Expiry = at.Latest
	if e.keep.Clock != nil {
		at.Expiry = e.keep.Limit(at.Latest, *e.keep.Clock)
	}
	at.Stream = at.Expiry
	if longer := e.keep.Retention; longer > 0 { // results may still be due: see HasShorterRetention
		at.Expiry -= longer - e.retention()
	}
	if hasWriter {
		at.IsDated, at.Stream = e.decl.Layout.Form != state.BySession, written
	}
	if at.Stream < 0 {
		at.Stream = at.Latest
	}
	if e.HasBookmark() && *e.keep.Held >= 0 {
		needed := span.Add(*e.keep.Held, e.retention()) - 1 // the last time at which that entry has not expired
		at.Expiry, at.Stream = min(at.Expiry, needed), min(at.Stream, needed)
	}
	return at
}

// Bookmark says where an operator that has yielded continues in a store of windows or sessions: at
// the time At of the store's order, after Count entries of this time. Both are -1 if nothing is
// left. They are committed with the offsets, and no entry from At on expires.
type Bookmark struct{ At, Count *int64 }

// Bookmark returns the bookmark of a store.
func (s *Set) Bookmark(store string) Bookmark {
	e := s.expiry[s.Slot(store)]
	at, count, committedAt := e.facts.Bookmark(e.slot)
	e.keep.Held, e.keep.CommittedHeld = at, committedAt
	return Bookmark{at, count}
}

// HasBookmark reports whether an operator has asked for the store's bookmark.
func (e *Expiry) HasBookmark() bool { return e.keep.Held != nil }

// InheritBookmark takes the bookmark of a store that another input fed before a deploy. The task's
// own offsets have none, or a stale one.
func (e *Expiry) InheritBookmark() {
	if e.HasBookmark() {
		at, count, _ := e.facts.Bookmark(e.slot)
		former := e.facts.Past().Bookmark(e.slot)
		*at, *count = former.At, former.Count
	}
}

func (e *Expiry) commitBookmark() {
	if e.HasBookmark() {
		*e.keep.CommittedHeld = *e.keep.Held
	}
}
