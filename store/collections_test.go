package store_test

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/collection"
	"github.com/kolkstreams/kolk/internal/testing/statetest"
	"github.com/kolkstreams/kolk/internal/testing/storetest"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
)

// elementWorld runs a store of elements as a task does, beside a model of type M.
type elementWorld[M any] struct {
	*rand.Rand
	t            *testing.T
	decl         *state.Decl
	open         statetest.Open
	backend      state.Backend
	live         state.Live
	log          []statetest.Record
	applied      int
	now, stream  int64
	keepsAborted bool
	reads        int // of the backend

	model, committed M
	committedStream  int64
	clone            func(M) M
}

type countingBackend struct {
	state.Backend
	reads *int
}

func (b countingBackend) Get(slot uint16, key, dst []byte) ([]byte, bool, error) {
	*b.reads++
	return b.Backend.Get(slot, key, dst)
}

func (b countingBackend) Scan(slot uint16, from, to []byte, reverse bool, visit func(k, v []byte) bool) error {
	return b.Backend.Scan(slot, from, to, reverse, func(k, v []byte) bool { *b.reads++; return visit(k, v) })
}

func newElementWorld[M any](t *testing.T, seed int, h store.Any, model M, clone func(M) M) *elementWorld[M] {
	w := &elementWorld[M]{Rand: rand.New(rand.NewPCG(uint64(seed), 1)), t: t, decl: state.Of(h),
		open: statetest.InMemory(), committed: model, clone: clone, keepsAborted: seed%3 == 2}
	if seed == 1 {
		w.open = statetest.OnDisk(t)
	}
	w.restart(false)
	t.Cleanup(func() { w.ok(w.backend.Close(true)) })
	return w
}

func (w *elementWorld[M]) ok(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *elementWorld[M]) same(what string, got, want any) {
	w.t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		w.t.Fatalf("%s at %d: got %.600v, want %.600v", what, w.stream, fmt.Sprint(got), fmt.Sprint(want))
	}
}

// restart loses the open transaction, and with isLost the backend too.
func (w *elementWorld[M]) restart(isLost bool) {
	if w.live != nil {
		w.live.Close()
		w.ok(w.backend.Close(true))
	}
	w.backend, w.model, w.stream = w.open(isLost), w.clone(w.committed), w.committedStream
	w.live = w.decl.Open(state.Env{Backend: countingBackend{w.backend, &w.reads}, Budget: state.NewBudget(1),
		KeepsAborted: w.keepsAborted, Now: func() int64 { return w.now }, StreamTime: func() int64 { return w.stream }})
	if !isLost {
		for _, r := range w.log[w.applied:] {
			w.ok(w.live.Restore(r.Key, r.Value, r.At))
		}
		return
	}
	loader, err := w.backend.Load()
	w.ok(err)
	for _, r := range w.log {
		w.ok(w.live.Load(loader, r.Key, r.Value, r.At))
	}
	w.ok(loader.Finish(nil))
	w.applied = len(w.log)
}

func (w *elementWorld[M]) flush() (records []statetest.Record) {
	w.ok(w.live.Flush(func(key, value []byte, at int64) error {
		records = append(records, statetest.Record{Key: bytes.Clone(key), Value: bytes.Clone(value), At: at})
		return nil
	}))
	return records
}

func (w *elementWorld[M]) commit() {
	w.log = append(w.log, w.flush()...)
	w.live.Committed()
	w.committed, w.committedStream = w.clone(w.model), w.stream
}

func (w *elementWorld[M]) checkpoint() {
	w.ok(w.backend.Apply(w.live.Freeze(), nil))
	w.backend.Switch()
	w.live.Applied()
	w.applied = len(w.log)
}

// tear crashes in the middle of a commit without transactions.
func (w *elementWorld[M]) tear() {
	records := w.flush()
	w.log = append(w.log, records[:w.IntN(len(records)+1)]...)
	w.restart(false)
}

// disturb does what happens between two records. It reports whether the store went back to its commit.
func (w *elementWorld[M]) disturb() bool {
	switch chance := w.IntN(200); {
	case chance < 20:
		w.commit()
	case chance < 26:
		w.checkpoint()
	case chance < 29:
		w.live.Rollback()
		w.model, w.stream = w.clone(w.committed), w.committedStream
		return true
	case chance == 29:
		w.restart(w.IntN(2) == 0)
		return true
	case chance < 50:
		w.live.Expire(w.stream, 1+w.IntN(3))
	}
	w.now = max(0, w.stream+w.Int64N(12)-8+int64(w.IntN(150)/149*elementTTL))
	w.stream = max(w.stream, w.now)
	return false
}

// drain lets everything expire, which must leave no row.
func (w *elementWorld[M]) drain() {
	for w.stream += 2 * elementTTL; w.live.Expire(w.stream, 7); {
	}
	w.commit()
	w.checkpoint()
	w.same("rows that are left", w.live.Stats().Entries, 0)
}

func (w *elementWorld[M]) front() any { return w.live.(state.Opener).Opened() }

func (w *elementWorld[M]) reader() any {
	return w.decl.Read(storetest.View{Stores: []state.Live{w.live}, StreamTime: w.committedStream})
}

const elementTTL = 40

// The keys and elements run into each other if a name does not keep them apart.
var elementKeys = []string{"", "a", "aa", "\xff"}

type timedValue struct {
	value string
	at    int64
}

func elementBound(seed int) (bound store.Bound, ttl int64) {
	if seed%4 == 0 {
		return store.FiniteKeys(100), math.MaxInt32
	}
	return store.TTL(elementTTL * time.Millisecond), elementTTL
}

func eachSeed(t *testing.T, body func(t *testing.T, seed int)) {
	for seed := range 12 {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { body(t, seed) })
	}
}

func TestMapAgainstAModel(t *testing.T) {
	type model = map[[2]string]timedValue
	eachSeed(t, func(t *testing.T, seed int) {
		bound, ttl := elementBound(seed)
		w := newElementWorld(t, seed, store.NewMap("m", serde.String(), serde.String(), serde.String(), bound), model{},
			maps.Clone[model])
		living := func(m model, key string, now int64) map[string]string {
			all := map[string]string{}
			for name, v := range m {
				if name[0] == key && v.at+ttl > now {
					all[name[1]] = v.value
				}
			}
			return all
		}
		for i := range 600 {
			w.disturb()
			m, key, e := w.front().(*store.Map[string, string, string]), elementKeys[w.IntN(4)], strings.Repeat("a", w.IntN(9))
			was, had := living(w.model, key, w.stream)[e]
			got, ok := m.Get(key, e)
			w.same("Get", []any{got, ok}, []any{was, had})
			switch chance := w.IntN(30); {
			case chance < 18:
				value := strings.Repeat(fmt.Sprint(i), i%3)
				w.same("Put", m.Put(key, e, value), !had)
				w.model[[2]string{key, e}] = timedValue{value, w.now}
			case chance < 24:
				w.same("Delete", m.Delete(key, e), had)
				delete(w.model, [2]string{key, e})
			case chance == 24:
				m.Clear(key)
				maps.DeleteFunc(w.model, func(name [2]string, _ timedValue) bool { return name[0] == key })
				w.same("Len after Clear", m.Len(key), 0)
			case chance == 25:
				for w.live.Expire(w.stream, 100) {
				}
				least, most := len(living(w.model, key, w.stream)), len(living(w.model, key, w.stream-elementTTL/8))
				if n := m.Len(key); n < least || n > most {
					t.Fatalf("Len is %d, want %d to %d", n, least, most)
				}
			default:
				all := map[string]string{}
				for e, err := range w.reader().(store.ElementReader[string, string, string]).Elements(t.Context(), key) {
					w.ok(err)
					all[e.Element] = e.Value
				}
				w.same("query", all, living(w.committed, key, w.committedStream))
			}
			w.same("All", maps.Collect(m.All(key)), living(w.model, key, w.stream))
		}
		if ttl == elementTTL {
			w.drain()
		}
	})
}

func TestListAgainstAModel(t *testing.T) {
	type list struct {
		values []timedValue
		newest int64
	}
	type model = map[string]list
	eachSeed(t, func(t *testing.T, seed int) {
		bound, ttl := elementBound(seed)
		w := newElementWorld(t, seed, store.NewList("l", serde.String(), serde.String(), bound), model{}, maps.Clone[model])
		living := func(l list, now int64) (all []timedValue, values []string) {
			for _, v := range l.values {
				if v.at+ttl > now {
					all, values = append(all, v), append(values, v.value)
				}
			}
			return all, values
		}
		for i := range 600 {
			w.disturb()
			l, key := w.front().(*store.List[string, string]), elementKeys[w.IntN(2+seed%3)]
			m := w.model[key]
			var want []string
			m.values, want = living(m, w.stream)
			w.same("Len", l.Len(key), len(want))
			got := make([]string, len(want))
			for i, v := range l.Backward(key) {
				got[i] = v
				at, _ := l.At(key, i)
				back, _ := l.At(key, i-len(want))
				w.same("At", at+back, v+v)
			}
			w.same("Backward", got, want)
			_, isPast := l.At(key, len(want))
			_, isBefore := l.At(key, -len(want)-1)
			w.same("At outside", isPast || isBefore, false)
			switch chance, n := w.IntN(40), len(want); {
			case chance < 26:
				l.Append(key, fmt.Sprint(i))
				m.newest = max(m.newest, w.now)
				m.values = append(m.values, timedValue{fmt.Sprint(i), m.newest})
			case chance < 30:
				v, ok := l.RemoveFirst(key)
				w.same("RemoveFirst", []any{v, ok}, []any{strings.Join(want[:min(1, n)], ""), n > 0})
				m.values = m.values[min(1, n):]
			case chance < 34:
				v, ok := l.RemoveLast(key)
				w.same("RemoveLast", []any{v, ok}, []any{strings.Join(want[max(0, n-1):], ""), n > 0})
				m.values = m.values[:max(0, n-1)]
			case chance == 34:
				l.Clear(key)
				m.values = nil
			default:
				got = nil
				for e, err := range w.reader().(store.ElementReader[string, int64, string]).Elements(t.Context(), key) {
					w.ok(err)
					got = append(got, e.Value)
				}
				_, want = living(w.committed[key], w.committedStream)
				w.same("query", got, want)
			}
			if len(m.values) == 0 {
				m.newest = 0
			}
			w.model[key] = m
		}
		if ttl == elementTTL {
			w.drain()
		}
	})
}

type timerModel = map[[2]string]int64

func newTimerWorld(t *testing.T, seed int) *elementWorld[timerModel] {
	w := newElementWorld(t, seed, store.NewTimers("t", serde.String()), timerModel{}, maps.Clone[timerModel])
	w.live.(*collection.Timers).Start()
	return w
}

// fireUpTo returns the timers that fire up to a time, in their order.
func fireUpTo(w *elementWorld[timerModel], now int64, f func(key, name string, at int64)) {
	for timers := w.live.(*collection.Timers); timers.Due <= now; {
		w.ok(timers.Fire(func(key, name []byte, at int64) error { f(string(key), string(name), at); return nil }))
	}
}

// There are more timers than memory has index rows.
func TestTimersAgainstAModel(t *testing.T) {
	eachSeed(t, func(t *testing.T, seed int) {
		w := newTimerWorld(t, seed)
		for range 300 {
			if w.disturb() {
				w.live.(*collection.Timers).Start()
			}
			timers := w.front().(*store.Timers[string])
			for range 8 {
				name := [2]string{elementKeys[w.IntN(4)], fmt.Sprint(w.IntN(300))}
				was, had := w.model[name]
				if at, ok := timers.Get(name[0], name[1]); ok != had || ok && at.UnixMilli() != was {
					t.Fatalf("Get: %v, %v; want %d, %v", at, ok, was, had)
				}
				if w.IntN(6) == 0 {
					w.same("Cancel", timers.Cancel(name[0], name[1]), had)
					delete(w.model, name)
					continue
				}
				w.model[name] = w.now + w.Int64N(500)
				timers.Set(name[0], name[1], time.UnixMilli(w.model[name]))
			}
			fireUpTo(w, w.stream, func(key, name string, at int64) {
				w.same("time", at, w.model[[2]string{key, name}])
				w.same("earliest", at, slices.Min(slices.Collect(maps.Values(w.model))))
				delete(w.model, [2]string{key, name})
			})
			for name, at := range w.model {
				if at <= w.stream {
					t.Fatalf("%q of %d has not fired at %d", name, at, w.stream)
				}
			}
		}
		w.commit()
		got := timerModel{}
		for e, err := range w.reader().(store.ElementReader[string, string, time.Time]).All(t.Context()) {
			w.ok(err)
			got[[2]string{e.Key, e.Element}] = e.Value.UnixMilli()
		}
		w.same("query", got, w.model)
		fireUpTo(w, math.MaxInt32, func(key, name string, _ int64) { delete(got, [2]string{key, name}) })
		w.same("timers that never fire", got, timerModel{})
		w.drain()
	})
}

// At-least-once, a crash can leave any beginning of a commit in the changelog.
func TestTornCommitsLeaveCollectionsWhole(t *testing.T) {
	none := func(int) int { return 0 }
	eachSeed(t, func(t *testing.T, seed int) {
		m := newElementWorld(t, 3*seed+2, store.NewMap("m", serde.String(), serde.String(), serde.String(),
			store.TTL(elementTTL*time.Millisecond)), 0, none)
		l := newElementWorld(t, 3*seed+2, store.NewList("l", serde.String(), serde.String(), store.FiniteKeys(9)), 0, none)
		w := newTimerWorld(t, 3*seed+2)
		w.front().(*store.Timers[string]).Set("k", "renewed", time.UnixMilli(0))
		w.commit()
		for round := range 30 {
			set, list := m.front().(*store.Map[string, string, string]), l.front().(*store.List[string, string])
			m.same("Len of the map", set.Len("k"), len(maps.Collect(set.All("k"))))
			all := maps.Collect(list.All("k"))
			l.same("Len of the list", list.Len("k"), len(all))
			for i := range len(all) {
				if v, ok := list.At("k", i); !ok || v != all[i] {
					t.Fatalf("element %d of %v is %q, %v", i, all, v, ok)
				}
			}
			for i := range 8 {
				if e := fmt.Sprint(m.IntN(6)); m.IntN(2) == 0 {
					set.Put("k", e, "")
					list.Append("k", fmt.Sprintf("%03d", 8*round+i))
				} else {
					set.Delete("k", e)
					list.RemoveFirst("k")
				}
			}
			m.tear()
			l.tear()

			fired, timers := 0, w.front().(*store.Timers[string])
			fireUpTo(w, int64(10*round+10), func(key, name string, at int64) {
				fired++
				timers.Set(key, name, time.UnixMilli(at+3))
			})
			if fired == 0 {
				t.Fatalf("the timer is lost in round %d", round)
			}
			w.tear()
			w.live.(*collection.Timers).Start()
		}
		m.drain()
	})
}

// After a restart all rows are in the backend, so its reads show the cost.
func TestCostDoesNotGrowWithTheCollection(t *testing.T) {
	const size = 20_000
	none, ttl := func(int) int { return 0 }, store.TTL(size*time.Millisecond)
	m := newElementWorld(t, 0, store.NewMap("m", serde.String(), serde.String(), serde.String(), ttl), 0, none)
	l := newElementWorld(t, 0, store.NewList("l", serde.String(), serde.String(), ttl), 0, none)
	for i := range int64(size) {
		m.now, l.now = i, i
		m.front().(*store.Map[string, string, string]).Put("k", fmt.Sprint(i), "v")
		l.front().(*store.List[string, string]).Append("k", fmt.Sprint(i))
	}
	for _, w := range []*elementWorld[int]{m, l} {
		w.commit()
		w.restart(true)
	}
	set, list := m.front().(*store.Map[string, string, string]), l.front().(*store.List[string, string])
	m.same("map", []any{set.Put("k", "new", "v"), set.Delete("k", "7"), set.Delete("k", "8"), set.Len("k")},
		[]any{true, true, true, size - 1})
	l.stream = size + 999 // a thousand have expired
	list.Append("k", "new")
	first, _ := list.RemoveFirst("k")
	middle, _ := list.At("k", 5000)
	l.same("list", []any{first, middle, list.Len("k")}, []any{1000, 6001, size - 1000})
	if m.reads > 8 || l.reads > 30 || len(m.flush()) != 4 || len(l.flush()) != 3 {
		t.Errorf("%d and %d reads, or too many writes", m.reads, l.reads)
	}

	w := newTimerWorld(t, 0)
	for i := range int64(size) {
		w.front().(*store.Timers[string]).Set(fmt.Sprint(i), "", time.UnixMilli(i))
	}
	w.commit()
	w.restart(true)
	w.live.(*collection.Timers).Start()
	for i := range int64(1000) {
		w.front().(*store.Timers[string]).Set("0", "", time.UnixMilli(i))
	}
	if written := len(w.flush()); w.reads > 300 || written != 1 {
		t.Errorf("timers: %d reads and %d writes", w.reads, written)
	}
}

func TestCollectionsRefuse(t *testing.T) {
	none := func(int) int { return 0 }
	m := newElementWorld(t, 0, store.NewMap("m", serde.String(), serde.String(), serde.String(),
		store.TTL(time.Hour)), 0, none)
	l := newElementWorld(t, 0, store.NewList("l", serde.String(), serde.Optional(serde.String()),
		store.TTL(time.Hour)), 0, none)
	w := newTimerWorld(t, 0)
	set, timers := m.front().(*store.Map[string, string, string]), w.front().(*store.Timers[string])
	half := strings.Repeat("x", collection.MaxKey/2)
	for want, call := range map[string]func(){
		"a key and an element of": func() { set.Put(half, half+"xx", "") },
		"no null elements":        func() { l.front().(*store.List[string, *string]).Append("k", nil) },
		"before 1970":             func() { timers.Set("k", "", time.Time{}) },
	} {
		func() {
			defer func() {
				err, _ := recover().(error)
				if _, ok := errors.AsType[state.Failed](err); !ok || !strings.Contains(err.Error(), want) {
					t.Errorf("got %v, want %q", err, want)
				}
			}()
			call()
		}()
	}
	m.same("rows", len(m.flush())+len(l.flush())+len(w.flush()), 0)
	set.Put(half, half, "the longest name fits")
	timers.Set(half, half, time.UnixMilli(1))
	m.commit()
	m.checkpoint()
	w.commit()
	w.checkpoint()

	for want, h := range map[string]store.Any{
		"the element has no serde": store.NewMap[string, string]("m", serde.String(), nil, serde.String(),
			store.FiniteKeys(1)),
		"elements are like keys": store.NewMap("m", serde.String(), serde.Float64(), serde.String(), store.FiniteKeys(1)),
		"no bound":               store.NewList("l", serde.String(), serde.String(), store.Bound{}),
	} {
		if faults := state.Of(h).Faults; len(faults) != 1 || !strings.Contains(faults[0].Problem, want) {
			t.Errorf("got %v, want %q", faults, want)
		}
	}
}
