package rows

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/kolkstreams/kolk/internal/state"
)

// history holds the versions of all keys as bytes. latest has the newest value of each key, as a
// row at the value's own time. past has everything else. The first byte of a name in past says what
// the row is:
//
//	h | key | from        a version that has ended: the row's time is its end, and the value's
//	                      first byte says whether there was a value or a delete
//	g | key               the newest version is a delete, at the row's time
//	t | to | key | from   finds the h row of a version by its end; finds a g row if to equals from
//	o                     the row's time is the largest time that was put
//
// For example, key k gets values at 10 and 20 and is deleted at 30. Then latest has no row for k.
// past has h|k|10 at time 20, h|k|20 at time 30, g|k at time 30, and t|20|k|10, t|30|k|20 and
// t|30|k|30.
//
// A version that ended at or before the oldest readable time is no longer needed. Later puts remove
// it. A delete is kept as long as an earlier value may still be put, because the delete ends that
// value. A restore cannot tell how long that was, so it leaves deletes to later puts and to
// Versioned.Prune.
type history struct {
	latest, past Table
	keep         int64 // how far back reads and puts reach, in ms

	observed  int64 // largest time that was put; none before the first put
	looked    bool  // observed has been read from past
	due       int64 // no version in past ends before this time
	restoring bool  // Restore is running, and its writes are committed at once
	// spared is the time of the first delete that a restore has kept, or math.MaxInt64. due leaves
	// those out. resume, if set, is the name at which prune goes on within the time due.
	spared int64
	resume []byte

	a, b []byte // scratch space for names
}

// none stands for a time that does not exist.
const none = math.MinInt64

// The first byte of a name in past.
const (
	ended  = 'h'
	grave  = 'g'
	ending = 't'
	clock  = 'o'
)

// The first byte of the value of an ended version.
const (
	noValue  = 0
	hasValue = 1
)

func (h *history) init(name string, env state.Env, keep int64) {
	h.latest.setUp(name, env, 0)
	env.Slot++
	h.past.setUp(name, env, 0)
	h.latest.mostKey = maxVersionedKey
	h.keep = keep
	h.forget()
}

// forget makes the history read its times from past again.
func (h *history) forget() { h.looked, h.due, h.spared, h.resume = false, none, math.MaxInt64, nil }

func (h *history) Check() {
	h.latest.Check()
	h.past.Check()
}

// oldest returns the oldest time of the history. Only the newest version of a key can be read or
// put at older times.
func (h *history) oldest() int64 {
	if !h.looked {
		_, at, ok := h.past.Get([]byte{clock})
		if !ok {
			at = none
		}
		h.observed, h.looked = at, true
	}
	return h.latest.env.Keep.Horizon(h.observed, h.keep)
}

func (h *history) set(r *Table, name, value []byte, at int64) {
	if !h.restoring {
		r.Set(name, value, at)
	} else if err := r.Restore(name, value, at); err != nil {
		r.Fail("restore: %w", err)
	}
}

func (h *history) del(r *Table, name []byte) { h.set(r, name, nil, 0) }

func appendKey(dst, key []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(key))), key...)
}

func appendTime(dst []byte, t int64) []byte { return binary.BigEndian.AppendUint64(dst, uint64(t)) }

func endedName(dst, key []byte, from int64) []byte {
	return appendTime(appendKey(append(dst[:0], ended), key), from)
}

func graveName(dst, key []byte) []byte { return append(append(dst[:0], grave), key...) }

func endingName(dst, key []byte, from, to int64) []byte {
	return appendTime(appendKey(appendTime(append(dst[:0], ending), to), key), from)
}

// newest returns the newest version of a key. there is false if the key has no version. ok is false
// if the newest version is a delete.
func (h *history) newest(key []byte) (value []byte, from int64, ok, there bool) {
	if value, from, ok = h.latest.Get(key); ok {
		return value, from, true, true
	}
	h.a = graveName(h.a, key)
	_, from, there = h.past.Get(h.a)
	return nil, from, false, there
}

// old is a version that has ended.
type old struct {
	from, to int64
	value    []byte // a copy
	has      bool   // the version is not a delete
}

// under returns the latest of the ended versions of a key that began at t or before.
func (h *history) under(key []byte, t int64) (v old, ok bool) {
	return h.first(endedName(nil, key, 0), append(endedName(nil, key, t), 0), true)
}

// over returns the earliest of the ended versions of a key that began after t.
func (h *history) over(key []byte, t int64) (v old, ok bool) {
	return h.first(append(endedName(nil, key, t), 0), append(endedName(nil, key, math.MaxInt64), 0), false)
}

// first returns the first ended version that a scan finds.
func (h *history) first(from, to []byte, reverse bool) (v old, ok bool) {
	h.past.Scan(from, to, reverse, func(f Found) bool {
		v, ok = h.read(f), true
		return false
	})
	return v, ok
}

func (h *history) read(f Found) old {
	value := f.Value
	if len(f.Name) < 8 || len(value) == 0 {
		h.past.Fail("read version %x: a row of %d bytes", f.Name, len(value))
	}
	return old{
		from:  timeOf(f.Name[len(f.Name)-8:]),
		to:    f.At,
		has:   value[0] == hasValue,
		value: append([]byte(nil), value[1:]...),
	}
}

// at returns the value that was valid at t, with the start and the end of its version. to is none
// for the newest version.
func (h *history) at(key []byte, t int64) (value []byte, from, to int64, ok bool) {
	value, from, ok, there := h.newest(key)
	if there && from <= t {
		return value, from, none, ok
	}
	if t < h.oldest() {
		return nil, 0, 0, false
	}
	v, ok := h.under(key, t)
	if !ok || v.to <= t || !v.has {
		return nil, 0, 0, false
	}
	return v.value, v.from, v.to, true
}

// put sets the value that is valid from t on; nil is a delete. It returns whether the version is
// now the newest of its key, lies below a newer one, or was refused. value must not be a slice from
// newest.
func (h *history) put(key, value []byte, t int64) state.Written {
	// A restore goes by the last clock and history. The owner has taken the put under earlier ones.
	isOld := t < h.oldest()
	if isOld && !h.restoring && !h.takesOld(key, t) {
		return state.Refused
	}
	if isOld && h.latest.env.TakesOldRows {
		h.forgetDeleted(key)
	}
	was, from, had, there := h.newest(key)
	if t > h.observed {
		h.observed = t
		h.set(&h.past, []byte{clock}, []byte{}, t)
	}
	if there && t < from {
		h.insert(key, value, t, from)
		return state.Past
	}
	if there && t > from {
		h.end(key, was, from, t, had)
	}
	switch {
	case value != nil:
		if there && !had {
			h.unbury(key, from)
		}
		h.set(&h.latest, key, value, t)
	default:
		if had {
			h.del(&h.latest, key)
		} else if there && t != from {
			h.unbury(key, from)
		}
		h.bury(key, t)
	}
	return state.Latest
}

// takesOld reports whether to store a version that is older than the history. Its key must have no
// newer one. A delete that has left the history does not count, even if it is still stored.
func (h *history) takesOld(key []byte, t int64) bool {
	if !h.latest.env.TakesOldRows {
		return false
	}
	_, from, had, there := h.newest(key)
	return !there || from <= t || !had && from <= h.oldest()
}

// forgetDeleted removes what is left of a key whose delete has left the history. Otherwise an old
// version would fare differently before and after prune has come to the key, and after a restore.
func (h *history) forgetDeleted(key []byte) {
	_, from, had, there := h.newest(key)
	if had || there && from > h.oldest() {
		return
	}
	if there {
		h.unbury(key, from)
	}
	for h.due <= h.oldest() { // else prune has removed them
		v, ok := h.under(key, math.MaxInt64)
		if !ok {
			return
		}
		h.dismiss(key, v.from, v.to)
	}
}

// bury records a delete as the newest version of a key.
func (h *history) bury(key []byte, t int64) {
	isOld, due, resume := t <= h.oldest(), h.due, h.resume
	if isOld && !h.restoring {
		return // the delete has left the history
	}
	h.a = graveName(h.a, key)
	h.set(&h.past, h.a, []byte{}, t)
	if h.ends(key, t, t); isOld {
		h.due, h.resume, h.spared = due, resume, min(h.spared, t)
	}
}

// unbury removes the record that a delete is the newest version.
func (h *history) unbury(key []byte, from int64) {
	h.a = graveName(h.a, key)
	h.del(&h.past, h.a)
	h.b = endingName(h.b, key, from, from)
	h.del(&h.past, h.b)
}

// ends makes a version findable by its end.
func (h *history) ends(key []byte, from, to int64) {
	h.b = endingName(h.b, key, from, to)
	h.set(&h.past, h.b, []byte{}, 0)
	if to <= h.due {
		h.due, h.resume = to, nil
	}
}

// end stores a version that has ended, unless it is no longer needed.
func (h *history) end(key, value []byte, from, to int64, has bool) {
	if oldest := h.oldest(); to <= oldest || !has && from <= oldest && !h.restoring {
		return
	}
	h.a = endedName(h.a, key, from)
	row := make([]byte, 1, 1+len(value))
	if has {
		row[0] = hasValue
		row = append(row, value...)
	}
	h.set(&h.past, h.a, row, to)
	h.ends(key, from, to)
}

// dismiss removes a version that has ended.
func (h *history) dismiss(key []byte, from, to int64) {
	h.a = endedName(h.a, key, from)
	h.del(&h.past, h.a)
	h.b = endingName(h.b, key, from, to)
	h.del(&h.past, h.b)
}

// insert puts a version below the newest one, which begins at newest.
func (h *history) insert(key, value []byte, t, newest int64) {
	to := newest
	below, ok := h.under(key, t)
	switch {
	case ok && below.from == t: // replace a version with the same start
		to = below.to
		h.dismiss(key, below.from, below.to)
	case ok && below.to > t: // end the version that was valid at t
		to = below.to
		h.dismiss(key, below.from, below.to)
		h.end(key, below.value, below.from, t, below.has)
	default: // nothing was valid at t
		if above, ok := h.over(key, t); ok {
			to = above.from
		}
	}
	h.end(key, value, t, to, value != nil)
}

// prune removes versions that are no longer needed, at most 32 of them, so that no put takes long.
// It returns their number. A delete that is the newest version stays if it is later than deletesTo.
func (h *history) prune(deletesTo int64) (n int64) {
	oldest := h.oldest()
	if h.spared <= deletesTo {
		if h.spared <= h.due {
			h.due, h.resume = h.spared, nil
		}
		h.spared = math.MaxInt64
	}
	if h.due > oldest {
		return 0
	}
	const most = 32
	var out [][]byte
	next := int64(math.MaxInt64)
	from := []byte{ending}
	if h.due != none {
		if from = appendTime(from, h.due); bytes.HasPrefix(h.resume, from) {
			from = h.resume
		}
	}
	h.resume = nil
	h.past.Scan(from, []byte{ending + 1}, false, func(f Found) bool {
		if len(f.Name) < 17 {
			h.past.Fail("read the end of a version: a name of %d bytes", len(f.Name))
		}
		switch to := timeOf(f.Name[1:]); {
		case to > oldest || len(out) == most:
			if next = to; to <= oldest {
				h.resume = bytes.Clone(f.Name)
			}
			return false
		case to > deletesTo && to == timeOf(f.Name[len(f.Name)-8:]):
			h.spared = min(h.spared, to)
		default:
			out = append(out, append([]byte(nil), f.Name...))
		}
		return true
	})
	for _, name := range out {
		h.reap(name)
	}
	h.due = next
	return int64(len(out))
}

// reap removes the version that a t row stands for.
func (h *history) reap(name []byte) {
	from, to := timeOf(name[len(name)-8:]), timeOf(name[1:])
	size, n := binary.Uvarint(name[9:])
	key := name[9+max(n, 0) : len(name)-8]
	if n <= 0 || uint64(len(key)) != size {
		h.past.Fail("read the end of a version: %x is no name", name)
	}
	if from == to {
		h.unbury(key, from)
		return
	}
	h.dismiss(key, from, to)
}
