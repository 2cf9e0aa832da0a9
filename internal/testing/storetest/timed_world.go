package storetest

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"time"

	"pgregory.net/rapid"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
)

type timedKey struct {
	key string
	spot
}

func (a timedKey) compare(b timedKey) int {
	return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.from, b.from), cmp.Compare(a.key, b.key))
}

type timedRows map[timedKey]modelRow

// timedWorld is the kind of window and session stores.
type timedWorld struct {
	*world
	keys      serde.Serde[string]
	fails     bool // the serde of the values fails
	retention int64
	decl      *state.Decl
	sessions  bool
	tail      func([]byte, spot) []byte
	opened    func(state.Live)
	store     timedStore

	now, committed              timedRows
	observed, committedObserved int64
	time                        int64
	written                     map[timedKey]bool // ever
	fresh                       []timedKey
}

func (w *timedWorld) open(env state.Env) state.Live {
	now := func() int64 { return w.time }
	env.Now, env.StreamTime, env.Drop = now, now, func(string) {}
	live := w.decl.Open(env)
	w.opened(live)
	return live
}

func (w *timedWorld) name(k timedKey) string { return string(w.tail([]byte(k.key), k.spot)) }

func (w *timedWorld) gone(at, observed int64) bool { return at <= observed-w.retention }

// draw is an entry, or a key and a place around the observed time.
func (w *timedWorld) draw() timedKey {
	if len(w.now) > 0 && rapid.Bool().Draw(w.t, "there is an entry") {
		return rapid.SampledFrom(slices.SortedFunc(maps.Keys(w.now), timedKey.compare)).Draw(w.t, "entry")
	}
	k := timedKey{key: rapid.SampledFrom(timedKeys).Draw(w.t, "key")}
	reach := w.retention + w.retention/4 + 10
	k.at = max(0, w.observed+rapid.Int64Range(-reach, w.retention/5+3).Draw(w.t, "at"))
	if !rapid.Bool().Draw(w.t, "fine") {
		k.at -= k.at % max(1, w.retention/5)
	}
	if w.sessions {
		k.from = max(0, k.at-rapid.Int64Range(0, 3).Draw(w.t, "length"))
	}
	return k
}

func (w *timedWorld) step() {
	w.time++
	switch op := rapid.SampledFrom([]string{"write", "write", "write", "write", "write", "get", "get", "one", "one",
		"all", "all", "first", "loop",
		"flush", "commit", "commit", "rollback", "freeze", "apply", "apply", "crash", "lose", "reader", "settle",
		"len"}).Draw(w.t, "op"); op {
	case "write":
		w.write()
	case "get":
		k := w.draw()
		got, ok := w.store.get(k.key, k.spot)
		w.compare(k, got, ok)
	case "one":
		w.one(func() {})
	case "all":
		w.all(func() {})
	case "first":
		w.first()
	case "loop":
		if rapid.Bool().Draw(w.t, "of one key") {
			w.one(w.write)
		} else {
			w.all(w.write)
		}
	case "freeze":
		w.freeze()
	case "reader":
		w.readCommitted()
	case "len":
		w.count()
	default:
		w.move(op)
	}
}

func (w *timedWorld) compare(k timedKey, got string, ok bool) {
	want, there := w.now[k]
	there = there && !w.gone(k.at, w.observed)
	if ok != there || ok && got != want.value {
		w.t.Fatalf("%+v is %q, %v, want %q, %v (observed %d)", k, got, ok, want.value, there, w.observed)
	}
}

type failed struct{}

func (w *timedWorld) write() {
	k := w.draw()
	expired := w.gone(k.at, w.observed)
	touch := func() {
		w.written[k] = true
		w.observed = max(w.observed, k.at)
		if !slices.Contains(w.fresh, k) {
			w.fresh = append(w.fresh, k)
		}
	}
	switch rapid.SampledFrom([]string{
		"modify", "modify", "modify", "put", "put", "refuse", "drop", "remove", "fail",
	}).Draw(w.t, "write") {
	case "modify":
		v := fmt.Sprint("v", w.time)
		if ok := w.store.modify(k.key, k.spot, func(old string, ok bool) (string, bool) {
			w.compare(k, old, ok)
			return v, true
		}); ok == expired {
			w.t.Fatalf("a write to %+v is taken: %v, observed %d", k, ok, w.observed)
		}
		if !expired {
			w.now[k] = modelRow{v, w.time}
			touch()
		}
	case "put":
		v := fmt.Sprint("p", w.time)
		if w.store.put(k.key, k.spot, v); !expired {
			w.now[k] = modelRow{v, w.time}
			touch()
		}
	case "refuse":
		w.fails = true
		if is := refused(func() { w.store.put(k.key, k.spot, "?") }, &w.fails); is == expired {
			w.t.Fatalf("a write to %+v that cannot be encoded fails: %v, observed %d", k, is, w.observed)
		}
	case "drop":
		if ok := w.store.modify(k.key, k.spot, func(string, bool) (string, bool) { return "", false }); ok == expired {
			w.t.Fatalf("a delete of %+v is taken: %v, observed %d", k, ok, w.observed)
		}
		if !expired {
			delete(w.now, k)
			touch()
		}
	case "remove":
		w.store.remove(k.key, k.spot)
		if !expired {
			delete(w.now, k)
			touch()
		}
	case "fail":
		func() {
			defer func() {
				if p := recover(); p != nil && p != (failed{}) {
					panic(p)
				}
			}()
			w.store.modify(k.key, k.spot, func(string, bool) (string, bool) { panic(failed{}) })
		}()
	}
}

// want lists what a range should visit, in order.
func (w *timedWorld) want(from timedRows, observed int64, wants func(timedKey) bool) (out []string) {
	var keys []timedKey
	for k := range from {
		if wants(k) && !w.gone(k.at, observed) {
			keys = append(keys, k)
		}
	}
	slices.SortFunc(keys, timedKey.compare)
	for _, k := range keys {
		out = append(out, fmt.Sprintf("%q %v %s", k.key, k.spot, from[k].value))
	}
	return out
}

func (w *timedWorld) window() (lo, hi int64) {
	lo = w.observed + rapid.Int64Range(-w.retention-20, w.retention/5).Draw(w.t, "from")
	return lo, lo + rapid.Int64Range(-1, w.retention+40).Draw(w.t, "length of range")
}

func (w *timedWorld) touching(lo, hi int64) func(timedKey) bool {
	return func(k timedKey) bool {
		if w.sessions {
			return k.at >= lo && k.from <= hi
		}
		return k.at >= lo && k.at <= hi
	}
}

func (w *timedWorld) one(busy func()) {
	key := rapid.SampledFrom(timedKeys).Draw(w.t, "key")
	lo, hi := w.window()
	touches := w.touching(lo, hi)
	want := w.want(w.now, w.observed, func(k timedKey) bool { return k.key == key && touches(k) })
	var got []string
	w.store.one(key, lo, hi, func(p spot, v string) bool {
		got = append(got, fmt.Sprintf("%q %v %s", key, p, v))
		busy()
		return true
	})
	if !slices.Equal(got, want) {
		w.t.Fatalf("entries of %q in [%d, %d]:\n%q\nwant\n%q", key, lo, hi, got, want)
	}
}

func (w *timedWorld) all(busy func()) {
	lo, hi := w.window()
	want := w.want(w.now, w.observed, func(k timedKey) bool { return k.at >= lo && k.at <= hi })
	var got []string
	for k, v := range w.live.(state.Opener).Opened().(allKeys).All(time.UnixMilli(lo), time.UnixMilli(hi)) {
		got = append(got, fmt.Sprintf("%q %v %s", k.Key, w.place(k), v))
		busy()
	}
	if !slices.Equal(got, want) {
		w.t.Fatalf("entries in [%d, %d]:\n%q\nwant\n%q", lo, hi, got, want)
	}
}

func (w *timedWorld) first() {
	lo, _ := w.window()
	want, there := int64(0), false
	for k := range w.now {
		if k.at >= lo && !w.gone(k.at, w.observed) && (!there || k.at < want) {
			want, there = k.at, true
		}
	}
	if got, ok := w.store.First(lo); got != want || ok != there {
		w.t.Fatalf("the first entry from %d on is at %d, %v, want %d, %v", lo, got, ok, want, there)
	}
}

func (w *timedWorld) takeFresh() (records []logged) {
	for _, k := range w.fresh {
		records = append(records, record(w.now, k, w.name(k)))
	}
	w.fresh = nil
	return records
}

func (w *timedWorld) keep() { w.committed, w.committedObserved = maps.Clone(w.now), w.observed }

func (w *timedWorld) revert() {
	w.now, w.observed, w.fresh = maps.Clone(w.committed), w.committedObserved, nil
}

// freeze also checks that no expired row goes to disk.
func (w *timedWorld) freeze() {
	if w.frozen != nil {
		return
	}
	w.world.freeze()
	for _, b := range w.frozen.segments {
		for _, r := range b.Rows {
			if at := w.timeOf(r.Key); w.gone(at, w.committedObserved) {
				w.t.Fatalf("a row of time %d goes to disk, observed %d", at, w.committedObserved)
			}
		}
	}
}

func (w *timedWorld) timeOf(name []byte) int64 {
	n := 12
	if w.sessions {
		n = 16
	}
	return int64(binary.BigEndian.Uint64(name[len(name)-n:]))
}

// count checks that the store's count is exact, except that expired entries may count too. They
// count as long as a row of them is left anywhere.
func (w *timedWorld) count() {
	type counted interface{ Len() int64 }
	n := w.live.(state.Opener).Opened().(counted).Len()
	least := int64(len(w.want(w.now, w.observed, func(timedKey) bool { return true })))
	most := least
	for k := range w.written {
		if w.gone(k.at, w.observed) {
			most++
		}
	}
	if n < least || n > most || n != w.live.Stats().Entries {
		w.t.Fatalf("Len is %d, Stats say %d, there are %d, with expired ones at most %d", n, w.live.Stats().Entries, least, most)
	}
}

// settle brings everything into the backend and compares it, row by row.
func (w *timedWorld) settle() {
	w.commit()
	w.apply()
	w.freeze()
	w.apply()
	var got, want []string
	var rows, size int64
	backend := w.backend.(state.SegmentedBackend)
	for _, n := range backend.Segments(liveSlot) {
		live := false
		w.must(backend.ScanSegment(state.Segment{Slot: liveSlot, Number: n}, nil, nil, false, func(key, value []byte) bool {
			rows, size = rows+1, size+int64(len(key)+len(value))
			if at := w.timeOf(key); !w.gone(at, w.observed) {
				got = append(got, fmt.Sprintf("%x=%q@%d", key, value[8:], binary.BigEndian.Uint64(value)))
				live = true
			}
			return true
		}))
		if last := (n+1)*max(w.retention/2, 60_000) - 1; !live && w.gone(last, w.observed) {
			w.t.Fatalf("segment %d has expired and is still there, observed %d", n, w.observed)
		}
	}
	for k, r := range w.committed {
		if !w.gone(k.at, w.observed) {
			want = append(want, fmt.Sprintf("%x=%q@%d", w.name(k), r.value, r.at))
		}
	}
	same(w.t, "rows of the backend", got, want)
	w.counted(rows, size)
	if w.observed >= 0 {
		row, ok, err := w.backend.Get(liveSlot+1, []byte("observed"), nil)
		if err != nil || !ok || int64(binary.BigEndian.Uint64(row)) != w.observed {
			w.t.Fatalf("the checkpoint's observed time is %x, %v, %v, want %d", row, ok, err, w.observed)
		}
	}
}
