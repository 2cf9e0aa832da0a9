package storetest

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"slices"

	"pgregory.net/rapid"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/store"
)

// rows is what a store should hold, by encoded key.
type rows map[string]modelRow

type modelRow struct {
	value string // encoded
	at    int64
}

// record returns the changelog record of a key: its row, or else a delete.
func record[K comparable](rows map[K]modelRow, key K, name string) logged {
	if r, ok := rows[key]; ok {
		return logged{[]byte(name), []byte(r.value), r.at}
	}
	return logged{[]byte(name), nil, anyTime}
}

// live is what a key-value store is to the test.
type live[K comparable, V any] struct {
	store.KeyValue[K, V]
	state.Live
	state.Table[K, V]
}

// liveWorld is the kind of key-value stores.
type liveWorld[K comparable, V any] struct {
	*world
	keyKind kindOf[K]
	values  valueOf[V]
	fails   *bool // makes the serde of the values fail
	keys    []K
	handle  store.KeyValueHandle[K, V]
	ttl     int64
	store   live[K, V]

	now, committed          rows
	stream, committedStream int64
	time                    int64    // of the record being processed
	fresh                   []string // keys written since the last flush, in order
	deleted, wantDeleted    []string
	asked                   []answer
	askedFrozen             answer // needs the checkpoint that is under way
	collected               answer // does not have all rows yet
}

func (w *liveWorld[K, V]) open(env state.Env) state.Live {
	env.Now = func() int64 { return w.time }
	env.StreamTime = func() int64 { return w.stream }
	env.Deleted = func(key []byte) {
		k, err := w.store.DecodeKey(key)
		w.must(err)
		value, at, ok := w.store.Lookup(k)
		w.deleted = append(w.deleted, fmt.Sprintf("%q=%q@%d %v", key, w.bytes(value), at, ok))
	}
	opened := state.Of(w.handle).Open(env)
	front := state.Typed(opened)
	w.store = live[K, V]{front.(store.KeyValue[K, V]), opened, front.(state.Table[K, V])}
	return opened
}

// key is a key of the test and its bytes.
func (w *liveWorld[K, V]) key() (K, string) {
	k := rapid.SampledFrom(w.keys).Draw(w.t, "key")
	return k, w.name(k)
}

func (w *liveWorld[K, V]) name(k K) string {
	b, err := w.keyKind.serde.Encode(nil, k)
	w.must(err)
	return string(b)
}

// bytes is an encoded value; nil for null.
func (w *liveWorld[K, V]) bytes(v V) []byte {
	b, err := w.values.serde.Encode(nil, v)
	w.must(err)
	return b
}

func (w *liveWorld[K, V]) gone(r modelRow) bool { return w.ttl > 0 && w.stream >= r.at+w.ttl }

// get is what a read should find.
func (w *liveWorld[K, V]) get(from rows, name string) (modelRow, bool) {
	r, ok := from[name]
	if !ok || w.gone(r) {
		return modelRow{}, false
	}
	return r, true
}

// set is a write in the model; nil deletes.
func (w *liveWorld[K, V]) set(name string, value []byte, at int64) {
	if value == nil {
		delete(w.now, name)
	} else {
		w.now[name] = modelRow{string(value), at}
	}
	if !slices.Contains(w.fresh, name) {
		w.fresh = append(w.fresh, name)
	}
}

// expel is what becomes of an entry that expired.
func (w *liveWorld[K, V]) expel(name string, r modelRow) {
	w.wantDeleted = append(w.wantDeleted, fmt.Sprintf("%q=%q@%d true", name, r.value, r.at))
	w.set(name, nil, w.time)
}

// visible is the rows that a range should visit, ascending.
func (w *liveWorld[K, V]) visible(from rows) []string {
	var names []string
	for name := range from {
		if _, ok := w.get(from, name); ok {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

func (w *liveWorld[K, V]) takeFresh() (records []logged) {
	for _, name := range w.fresh {
		records = append(records, record(w.now, name, name))
	}
	w.fresh = nil
	return records
}

func (w *liveWorld[K, V]) keep() { w.committed, w.committedStream = maps.Clone(w.now), w.stream }

func (w *liveWorld[K, V]) revert() {
	w.now, w.stream, w.fresh = maps.Clone(w.committed), w.committedStream, nil
}

func (w *liveWorld[K, V]) closing() {
	for len(w.asked) > 0 {
		w.hear()
	}
	w.collected = answer{}
}

// freeze also asks a question that only the checkpoint can answer.
func (w *liveWorld[K, V]) freeze() {
	if w.frozen != nil {
		return
	}
	a := w.store.Live.(state.Queried).Ask(&state.Question{Op: state.OpRange}, w.stream, 0)
	complete := a.Collect(math.MaxInt) == state.Complete
	w.askedFrozen = answer{a, w.settled()}
	w.world.freeze()
	if b := w.frozen.batches; complete && len(b) > 0 && len(b[0].Rows) > 0 && b[0].Slot == liveSlot {
		w.t.Fatalf("an answer without room for rows is complete, and the backend lacks %d", len(b[0].Rows))
	}
}

func (w *liveWorld[K, V]) apply() {
	if w.frozen == nil {
		return
	}
	w.world.apply()
	w.askedFrozen.Pin()
	w.asked = append(w.asked, w.askedFrozen)
}

// settle brings everything into the backend and compares it, row by row.
func (w *liveWorld[K, V]) settle() {
	w.commit()
	w.apply()
	w.freeze()
	w.apply()
	var got []string
	var size int64
	err := w.backend.Scan(liveSlot, nil, nil, false, func(key, value []byte) bool {
		size += int64(len(key) + len(value))
		got = append(got, fmt.Sprintf("%q=%q@%d", key, value[8:], binary.BigEndian.Uint64(value)))
		return true
	})
	w.must(err)
	var want, index []string
	for name, r := range w.committed {
		want = append(want, fmt.Sprintf("%q=%q@%d", name, r.value, r.at))
		if w.ttl > 0 {
			index = append(index, fmt.Sprintf("%d %q", bucket(r.at+w.ttl, w.ttl), name))
		}
	}
	same(w.t, "rows of the backend", got, want)
	w.counted(int64(len(got)), size)
	var indexed []string
	w.must(w.backend.Scan(liveSlot+1, nil, nil, false, func(key, _ []byte) bool {
		indexed = append(indexed, fmt.Sprintf("%d %q", int64(binary.BigEndian.Uint64(key)^1<<63), key[8:]))
		return true
	}))
	if w.dir > 0 { // a bulk load may have left rows in the index
		indexed = slices.DeleteFunc(indexed, func(s string) bool { return !slices.Contains(index, s) })
	}
	same(w.t, "rows of the index", indexed, index)
}

func bucket(expiry, ttl int64) int64 { return expiry / max(1, ttl/8) }
