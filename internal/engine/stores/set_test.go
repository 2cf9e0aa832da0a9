package stores

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/carried"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/store/memstore"
)

var errPlanted = errors.New("planted by the test")

// world is a Set with all that a task would give it. The test sets the time of writes.
type world struct {
	Set
	Config
	t    *testing.T
	time int64
}

// configure returns a world whose stores are not open yet. It inherits at most one offset.
func configure(t *testing.T, decls []*state.Decl, offsets ...meta.Committed) *world {
	sub := &graph.Sub{ID: 1, Stores: decls, Inputs: []*graph.Input{{Topic: graph.Topic{Name: "in"}}}}
	w := &world{t: t}
	w.Config = Config{App: "app", Graph: &graph.Graph{Subs: []*graph.Sub{sub}}, Sub: sub, Partition: 2,
		Context: t.Context(), Current: new(current.New(current.Config{Topics: []string{"in"}})),
		Queues:  input.New(input.Config{Sub: sub, Plan: progress.New(new(graph.Graph), nil)}),
		Carried: new(carried.New(carried.Config{Sub: sub, Committed: offsets})),
		Disk:    memstore.New(), Memory: memstore.New(), Budget: state.NewBudget(1 << 30),
		Now: func() int64 { return w.time }, StreamTime: func(slot int) int64 { return int64(slot) }}
	w.Drops = new(drops.New(drops.Config{Sub: sub, Current: w.Current, Queues: w.Queues, Wall: w.Now,
		Log: slog.New(slog.DiscardHandler), Lateness: func(int64) drops.Lateness { return drops.Lateness{End: -1} }}))
	for slot := range decls {
		w.Locations = append(w.Locations, meta.Location{Slot: uint16(slot + 3)})
	}
	return w
}

func (w *world) start() *world {
	w.t.Helper()
	w.must(w.Open(w.Config))
	return w
}

func newWorld(t *testing.T, decls ...*state.Decl) *world { return configure(t, decls).start() }

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func keyValue(name string, options ...store.Option) *state.Decl {
	return state.Of(store.NewKeyValue(name, serde.String(), serde.String(), store.FiniteKeys(9), options...))
}

// windowed declares windows of 10 ms, with a retention of 100 ms.
func windowed(name string, options ...store.Option) *state.Decl {
	return state.Of(store.NewWindow(name, serde.String(), serde.String(), 10*time.Millisecond,
		100*time.Millisecond, options...))
}

func (w *world) table(slot int) store.KeyValue[string, string] {
	return w.All()[slot].(state.Opener).Opened().(store.KeyValue[string, string])
}

func (w *world) windows(slot int) store.Window[string, string] {
	return w.All()[slot].(state.Opener).Opened().(store.Window[string, string])
}

// flush returns the changelog records of a round, as text.
func (w *world) flush(round int) (records []string, more bool) {
	w.t.Helper()
	more, err := w.Flush(round, func(d *state.Decl, key, value []byte, at int64) error {
		records = append(records, fmt.Sprintf("%s: %s=%s at %d", d.Name, key, value, at))
		return nil
	})
	w.must(err)
	return records, more
}

func (w *world) commit() []string {
	w.t.Helper()
	records, _ := w.flush(0)
	w.Committed()
	return records
}

func (w *world) checkpoint() {
	w.t.Helper()
	w.finish(w.Freeze(nil))
}

func (w *world) finish(c *Checkpoint) {
	w.t.Helper()
	w.must(c.Apply())
	w.Applied(c)
}

// fakeStore notes the calls that a Set passes on.
type fakeStore struct {
	state.Live
	env     state.Env
	stats   state.Stats
	steps   int // calls of Prune until it is done
	adopted state.Live
	calls   []string
}

func (s *fakeStore) decl(name string) *state.Decl {
	return &state.Decl{Name: name, Open: func(env state.Env) state.Live {
		s.env = env
		return s
	}}
}

func (s *fakeStore) Stats() state.Stats      { return s.stats }
func (s *fakeStore) Close()                  { s.calls = append(s.calls, "close") }
func (s *fakeStore) CaughtUp()               { s.calls = append(s.calls, "caught up") }
func (s *fakeStore) Preload()                { s.calls = append(s.calls, "preload") }
func (s *fakeStore) Adopt(former state.Live) { s.adopted = former }

func (s *fakeStore) Prune() (more bool) {
	s.calls = append(s.calls, "prune")
	s.steps--
	return s.steps > 0
}

func equal[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s: %+v, want %+v", what, got, want)
	}
}

func failsWith(t *testing.T, err error, text string) {
	t.Helper()
	if !errors.Is(err, errPlanted) || !strings.Contains(err.Error(), text) {
		t.Errorf("error %v, want the planted one with %q", err, text)
	}
}

func TestStoresAreFoundByNameAndClosedTogether(t *testing.T) {
	var a, b fakeStore
	w := newWorld(t, a.decl("a"), b.decl("b"))
	equal(t, "slots", []int{w.Slot("a"), w.Slot("b"), w.Slot("c")}, []int{0, 1, -1})
	equal(t, "by name", w.Named("b") == &b, true)
	equal(t, "by declaration", w.Of(state.HookOf(w.Sub.Stores[1])) == &b, true)
	equal(t, "an unknown name", w.Named("c"), nil)
	w.Close()
	equal(t, "calls", [][]string{a.calls, b.calls}, [][]string{{"close"}, {"close"}})
}

func TestEachStoreGetsItsOwnPlaceAndClock(t *testing.T) {
	var onDisk, inMemory fakeStore
	w := configure(t, []*state.Decl{onDisk.decl("a"), inMemory.decl("b")})
	w.Sub.Stores[1].InMemory, w.Sub.Stores[1].Cell = true, 5
	w.Locations[1].Segment, w.KeepsAborted, w.time = 60, true, 7
	w.start()
	env := inMemory.env
	equal(t, "slots", []uint16{onDisk.env.Slot, env.Slot}, []uint16{6, 8})
	equal(t, "segments", []int64{onDisk.env.Segment, env.Segment}, []int64{0, 60})
	equal(t, "backends", onDisk.env.Backend == w.Disk && env.Backend == w.Memory, true)
	equal(t, "budget", env.Budget == w.Budget, true)
	equal(t, "keeps aborted writes", env.KeepsAborted, true)
	equal(t, "keep", *env.Keep, state.Keep{Floor: -1, Cell: 5})
	equal(t, "times", []int64{env.Now(), onDisk.env.StreamTime(), env.StreamTime()}, []int64{7, 0, 1})
}

func TestAStoreThatCannotBindItsSerdesIsNamed(t *testing.T) {
	for _, fail := range []func() error{func() error { return errPlanted }, func() error { panic(errPlanted) }} {
		d := &state.Decl{Name: "b", Bind: func(_ context.Context, topic string) (func(state.Env) state.Live, error) {
			equal(t, "topic", topic, "app-b-changelog")
			return nil, fail()
		}}
		w := configure(t, []*state.Decl{keyValue("a"), d})
		failsWith(t, w.Open(w.Config), `task 1_2: store "b"`)
	}
}

func TestAStoreReadsAheadInTheQueueOfTheCurrentRecord(t *testing.T) {
	var s fakeStore
	w := newWorld(t, s.decl("a"))
	w.must(w.Queues.Add(0, []input.Record{{}, {Offset: 1}, {Offset: 2, Key: []byte("next")}}, 3, 3))
	w.must(w.Queues.Pop(0))
	for from, want := range map[int][2]int64{-1: {-1, 0}, 0: {0, 1}, 1: {-1, 0}} {
		w.Current.Rec().Input = from
		in, taken := s.env.Queue.Place()
		equal(t, "place", [2]int64{int64(in), taken}, want)
	}
	w.Current.Rec().Input = 0
	key, _ := s.env.Queue.Key(1)
	equal(t, "next key", string(key), "next")
}

func TestARefusedWriteIsADropOfTheCurrentNode(t *testing.T) {
	w := newWorld(t, windowed("a"))
	w.Current.SetNode(&graph.Node{Name: "count"})
	w.windows(0).Put("k", time.UnixMilli(500), "v")
	w.windows(0).Put("k", time.UnixMilli(0), "v")
	equal(t, "drops", w.Drops.Dropped(), map[string]int64{"expired": 1})
}

func TestExpiredKeysGoToTheOperatorOfTheirStoreUntilItIsForgotten(t *testing.T) {
	var a, b fakeStore
	var keys []string
	w := newWorld(t, a.decl("a"), b.decl("b"))
	w.OnExpired("b", func(key []byte) { keys = append(keys, string(key)) })
	equal(t, "registered", []bool{w.HasOnExpired("a"), w.HasOnExpired("b")}, []bool{false, true})
	a.env.Deleted([]byte("of a"))
	b.env.Deleted([]byte("of b"))
	w.ForgetOperators()
	b.env.Deleted([]byte("later"))
	equal(t, "keys", keys, []string{"of b"})
	equal(t, "still registered", w.HasOnExpired("b"), false)
}
