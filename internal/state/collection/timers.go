package collection

import (
	"bytes"
	"iter"
	"slices"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/element"
	"github.com/kolkstreams/kolk/internal/state/rows"
)

// Timers has timers for each key. An element is the name of a timer. Its value is the time at which
// it is due, and the time of its index row.
//
// The index rows order the timers by time, and memory has one page of them. They are in the
// changelog too, so the store alone says what is left to fire. At-least-once, the store is written
// in a round after the other stores of its processor: see graph.Sub.Rounds.
//
// The index row of a timer that is postponed stays until its own time has come, and moves then. So
// a timeout that each record renews costs one row in each commit.
type Timers struct {
	base
	// Due is the time of the first index row, once Start was called; the largest time if there is
	// none.
	Due   int64
	OnPut func(at int64) // is called for each timer that is set; may be nil
	queue *rows.Queue
	index []byte // scratch space

	firing   []byte // name of the timer whose function runs, if isFiring
	firingAt int64
	isFiring bool
}

// NewTimers opens a store of timers.
func NewTimers(d *state.Decl, env state.Env) *Timers {
	t := &Timers{}
	t.open(d, env)
	t.queue = rows.NewQueue(t.Table, element.Index(nil, 0, 0))
	return t
}

// Start sets Due. Call it when the store is restored, and after each Rollback.
func (t *Timers) Start() {
	t.queue.Reset()
	t.refresh()
}

// Rollback implements state.Live.
func (t *Timers) Rollback() {
	t.queue.Reset()
	t.Table.Rollback()
}

func (t *Timers) refresh() { t.Due, _ = t.queue.First() }

// setIndex adds or deletes the index row of a timer.
func (t *Timers) setIndex(name []byte, at int64, exists bool) {
	t.index = append(element.Index(t.index[:0], 0, at), name...)
	var value []byte
	if exists {
		value = []byte{}
	}
	t.queue.Set(t.index, value, t.Env().Now())
}

// When returns when a timer is due, and the time of its index row.
func (t *Timers) When(name []byte) (at, indexed int64, ok bool) {
	value, _, ok := t.Get(name)
	if !ok {
		return 0, 0, false
	}
	at, indexed = t.parse(name, value)
	return at, indexed, true
}

// NoteTimer is Note for a timer. The time of its row is left out, because Fire also writes the rows
// of timers that were postponed.
func (t *Timers) NoteTimer(name []byte, how state.Access) { t.Note(name, state.Unwritten, false, how) }

func (t *Timers) parse(name, value []byte) (at, indexed int64) {
	if len(value) != 16 {
		t.Fail("the timer %x has a value of %d bytes", name, len(value))
	}
	return int64(be.Uint64(value)), int64(be.Uint64(value[8:]))
}

// Waiting returns the name of each timer, and with withTimes also when it is due.
func (t *Timers) Waiting(withTimes bool) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		var b []byte
		t.Scan(nil, element.End(), false, func(f rows.Found) bool {
			if b = append(b[:0], f.Name...); withTimes {
				b = append(b, f.Value[:min(len(f.Value), 8)]...)
			}
			return yield(b)
		})
	}
}

// Latest returns the time of the last timer that is due by a limit, or -1. It reads all timers,
// because the index has a postponed one at its former time.
func (t *Timers) Latest(limit int64) int64 {
	latest := int64(-1)
	t.Scan(nil, element.End(), false, func(f rows.Found) bool {
		if at, _ := t.parse(f.Name, f.Value); at <= limit {
			latest = max(latest, at)
		}
		return true
	})
	return latest
}

func (t *Timers) write(name []byte, at, indexed int64) {
	t.scratch = be.AppendUint64(be.AppendUint64(t.scratch[:0], uint64(at)), uint64(indexed))
	t.Set(name, t.scratch, t.Env().Now())
}

// Put sets a timer, or gives it another time.
func (t *Timers) Put(name []byte, at int64) {
	switch {
	case at < 0:
		t.Refuse("a timer was set to a time before 1970: give it one after the time of its record")
	case t.isFiring && at <= t.firingAt && bytes.Equal(name, t.firing):
		t.Refuse("the function of a timer sets it to a time that is not later, so it would fire for ever: " +
			"add at least a millisecond")
	}
	if t.OnPut != nil {
		t.OnPut(at)
	}
	was, indexed, ok := t.When(name)
	if ok && at < indexed {
		t.setIndex(name, indexed, false)
		ok = false
	}
	if !ok {
		indexed = at
	}
	if !ok || t.stamp != nil { // without transactions, a crash may have lost the index row
		t.setIndex(name, indexed, true)
		t.refresh()
	}
	if !ok || at != was {
		t.NoteTimer(name, state.Writes)
		t.write(name, at, indexed)
	}
}

// Delete cancels a timer, and reports whether there was one.
func (t *Timers) Delete(name []byte) bool {
	_, indexed, ok := t.When(name)
	t.NoteTimer(name, state.Reads)
	if ok {
		t.NoteTimer(name, state.Writes)
		t.Set(name, nil, t.Env().Now())
		t.setIndex(name, indexed, false)
		t.refresh()
	}
	return ok
}

// Fire takes the first index row. If its timer is due at this time, Fire deletes the timer and
// calls f.
func (t *Timers) Fire(f func(key, name []byte, at int64) error) error {
	_, first := t.queue.First()
	t.firingAt, first, _ = element.CutIndex(first)
	t.firing = append(t.firing[:0], first...)
	key, prefix := t.keyOf(t.firing)
	at, _, ok := t.When(t.firing)
	isDue := ok && at == t.firingAt
	if t.setIndex(t.firing, t.firingAt, false); isDue {
		t.NoteTimer(t.firing, state.Writes)
		t.Set(t.firing, nil, t.Env().Now())
	} else if ok {
		t.setIndex(t.firing, at, true)
		t.write(t.firing, at, at)
	}
	if t.refresh(); !isDue {
		return nil
	}
	t.isFiring = true
	defer func() { t.isFiring = false }()
	return f(key, t.firing[len(prefix):], at)
}

// Flush implements state.Live. Without transactions, a crash can cut it short. So deletes come
// last, and those of the index at the very end: a timer may then fire again, but none is lost.
func (t *Timers) Flush(write func(key, value []byte, at int64) error) error {
	if t.stamp == nil {
		return t.Table.Flush(write)
	}
	var deletes []state.Found
	err := t.Table.Flush(func(key, value []byte, at int64) error {
		if value != nil {
			return write(key, value, at)
		}
		deletes = append(deletes, state.Found{Key: key, At: at})
		return nil
	})
	slices.SortFunc(deletes, func(a, b state.Found) int { return bytes.Compare(a.Key, b.Key) })
	for i := 0; err == nil && i < len(deletes); i++ {
		err = write(deletes[i].Key, nil, deletes[i].At)
	}
	return err
}

// ErasesIndex reports whether an erase need not search the index, because each of its rows goes
// with a timer. Without transactions, a crash may leave one without.
func (t *Timers) ErasesIndex() bool { return t.stamp == nil }

// Erase implements state.Eraser.
func (t *Timers) Erase(row state.Found) {
	if at, name, isIndex := element.CutIndex(row.Key); isIndex {
		t.setIndex(name, at, false)
		t.refresh()
	} else {
		t.Delete(row.Key)
	}
}
