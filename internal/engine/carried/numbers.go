package carried

import (
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
)

// number is committed with the offsets, and a rollback sets it back. It is -1 at first.
type number struct {
	at        *int64
	committed int64  // value at the last commit
	isOfPart  bool   // it is saved with its store
	implied   *int64 // a mark is left out while it has this value; nil stands for -1
}

type markedField struct {
	at *int64
	in func(*meta.Marks) *meta.Number
}

// The indexes of two clocks of a store in meta.Part.Clocks.
var (
	floorClock    = slices.Index(meta.ClockSuffixes[:], meta.FloorSuffix)
	receivedClock = slices.Index(meta.ClockSuffixes[:], meta.ReceivedSuffix)
)

func (f *Facts) newNumber() *number {
	n := &number{at: new(int64(-1)), committed: -1}
	f.numbers = append(f.numbers, n)
	return n
}

// CommitNumbers makes the present values those to which Rollback returns. Call it after each commit
// and each Start.
func (f *Facts) CommitNumbers() {
	for _, n := range f.numbers {
		n.committed = *n.at
	}
}

// Clock returns a number that survives restarts and moves, and is -1 at first. Most operators keep
// a stream time in it, in ms. The same key always gives the same number.
func (f *Facts) Clock(key meta.Clock) *int64 { return f.clock(key).at }

// OperatorClock is Clock for an operator. name must be unique in the sub-topology.
func (f *Facts) OperatorClock(name string) *int64 { return f.Clock(meta.OperatorClock(name)) }

// HasClock reports whether Clock was called for a key, or an offset has had it.
func (f *Facts) HasClock(key meta.Clock) bool { return f.clocks[key] != nil }

func (f *Facts) clock(key meta.Clock) *number {
	if n := f.clocks[key]; n != nil {
		return n
	}
	n := f.newNumber()
	f.clocks[key] = n
	slot, index := StoreOf(f.sub, key.String())
	if index < 0 {
		return n
	}
	p := &f.parts[slot]
	if p.clocks[index] == nil { // otherwise BindFloor has said where the number is
		p.clocks[index] = n.at
	}
	n.at, n.isOfPart = p.clocks[index], true
	return n
}

func (f *Facts) raise(key meta.Clock, to int64) {
	at := f.Clock(key)
	*at = max(*at, to)
}

// StoreOf returns the slot of the store that has a clock, and the clock's index in
// meta.ClockSuffixes. Both are -1 if the clock belongs to no store, and the index is -1 for an
// unknown suffix. The name of a clock is the store's name and a suffix, as in "totals:time". Names
// of stores contain neither ':' nor '/'.
func StoreOf(sub *graph.Sub, clock string) (slot, index int) {
	end := strings.IndexAny(clock, ":/")
	if end < 0 {
		end = len(clock)
	}
	slot = slotOf(sub, clock[:end])
	if slot < 0 {
		return -1, -1
	}
	return slot, slices.Index(meta.ClockSuffixes[:], clock[end:])
}

func slotOf(sub *graph.Sub, store string) int {
	return slices.IndexFunc(sub.Stores, func(d *state.Decl) bool { return d.Name == store })
}

// BindFloor says where a store with a retention keeps state.Keep.Floor, which is one of its clocks.
func (f *Facts) BindFloor(slot int, floor *int64) { f.parts[slot].clocks[floorClock] = floor }

// Bookmark returns the two numbers that say where the final results of a store continue after a
// step, and the value of the first at the last commit.
func (f *Facts) Bookmark(slot int) (at, count, committedAt *int64) {
	p := &f.parts[slot]
	atKey, countKey := meta.BookmarkClocks(p.listed.Name)
	n := f.clock(atKey)
	if !p.hasBookmark {
		// The restore comes before Start, and would let the entries expire whose results are not sent.
		n.committed = f.past.Bookmark(slot).At
		*n.at, p.hasBookmark = n.committed, true
	}
	return n.at, f.Clock(countKey), &n.committed
}

// SetTime stores a time of the wall clock, in ms, which a rollback does not undo. Call it after
// Start, between records. It waits for the next commit.
func (f *Facts) SetTime(key meta.Clock, at int64) {
	n := f.clock(key)
	*n.at, n.committed = at, at
}

// KeepTime is SetTime, and asks for a commit.
func (f *Facts) KeepTime(key meta.Clock, at int64) {
	f.SetTime(key, at)
	f.hasUncommitted = true
}

// KeptTime returns the time that this or an earlier owner of the task has set, or -1.
func (f *Facts) KeptTime(key meta.Clock) int64 {
	if n := f.clocks[key]; n != nil {
		return *n.at
	}
	return -1
}

// Mark is like Clock, for a number in meta.Marks.
func (f *Facts) Mark(key meta.Mark) *int64 { return f.mark(key).at }

// MarkLike is Mark for a number that usually equals another. It is saved only while it does not.
func (f *Facts) MarkLike(key meta.Mark, usual *int64) *int64 {
	n := f.mark(key)
	n.implied = usual
	return n.at
}

func (f *Facts) mark(key meta.Mark) *number {
	for other, n := range f.marks {
		// With two numbers for one stored mark, the order of the map would choose at each commit.
		if other.IsStoredAs(key) {
			return n
		}
	}
	f.marks[key] = f.newNumber()
	return f.marks[key]
}

// MarkIn is Mark for a field of meta.Marks. Call it once for a field.
func (f *Facts) MarkIn(field func(*meta.Marks) *meta.Number) *int64 {
	at := f.newNumber().at
	f.fields = append(f.fields, markedField{at, field})
	return at
}

// SaveMarks adds the marks, except those whose absence implies their value.
func (f *Facts) SaveMarks(x *meta.Marks) {
	for _, field := range f.fields {
		if *field.at != -1 {
			*field.in(x) = meta.Some(*field.at)
		}
	}
	for key, n := range f.marks {
		implied := int64(-1)
		if n.implied != nil {
			implied = *n.implied
		}
		if *n.at != implied {
			x.Set(key, *n.at)
		}
	}
}

// StartMarks raises the marks to those of an offset.
func (f *Facts) StartMarks(x meta.Marks) {
	for _, field := range f.fields {
		*field.at = max(*field.at, field.in(&x).Or(*field.at))
	}
	for key, n := range f.marks {
		*n.at = max(*n.at, x.Get(key).Or(*n.at))
	}
}
