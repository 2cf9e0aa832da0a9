package storetest

import (
	"bytes"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/kolkstreams/kolk/internal/state"
)

// world is a store of any kind with its backend and its changelog. It does to them what a task does:
// commits, aborts, checkpoints, crashes and restores.
type world struct {
	t           *rapid.T
	kind        kind
	root        string
	dir         int
	openBackend OpenBackend
	limit       int64
	others      int64 // what other stores have of the budget

	backend state.Backend
	budget  *state.Budget
	live    state.Live
	log     []logged
	flushed []logged    // by flushes of this transaction
	frozen  *checkpoint // on its way to the backend; its data is the length of the log
}

// kind uses one kind of store, and knows what the store should hold.
type kind interface {
	// open opens the store. env has the slot, the backend and the budget.
	open(env state.Env) state.Live
	// step does one random thing and checks what can be seen of it.
	step()
	// settle brings everything into the backend, and compares it.
	settle()
	// takeFresh returns what the next flush should give, and forgets it.
	takeFresh() []logged
	// keep follows a commit, and revert goes back to the last one.
	keep()
	revert()
	// closing is called before the store is closed.
	closing()
}

// logged is a record of the changelog.
type logged struct {
	key, value []byte
	at         int64
}

const (
	liveSlot = 6
	anyTime  = math.MinInt64 // of an expected record whose time does not matter
)

// checkWorlds runs up to so many random steps in each of many worlds.
func checkWorlds(t *testing.T, open OpenBackend, steps int, newKind func(*world) kind) {
	root := t.TempDir()
	rapid.Check(t, func(rt *rapid.T) {
		w := &world{t: rt, openBackend: open}
		dir, err := os.MkdirTemp(root, "world")
		w.must(err)
		defer os.RemoveAll(dir)
		w.root, w.kind = dir, newKind(w)
		w.limit, w.others = drawMemory(rt)
		w.start()
		defer func() { w.backend.Close(false) }()
		for range rapid.IntRange(1, steps).Draw(rt, "operations") {
			w.kind.step()
		}
		w.kind.settle()
	})
}

// drawMemory returns the limit of the memory budget, and how much of it other stores use.
func drawMemory(t *rapid.T) (limit, others int64) {
	switch rapid.IntRange(0, 3).Draw(t, "memory") {
	case 1: // none: everything that can be evicted is, and nothing is known of it
		return 1, 0
	case 2: // other stores use all memory except the part that is reserved for filters
		return 1 << 20, 1 << 20
	case 3: // the same, with room for one filter
		return 12_000, 12_000
	}
	return 0, 0
}

func (w *world) must(err error) {
	if err != nil {
		w.t.Helper()
		w.t.Fatal(err)
	}
}

func (w *world) start() {
	dir := filepath.Join(w.root, fmt.Sprint(w.dir))
	w.must(os.MkdirAll(dir, 0o700))
	b, err := w.openBackend(dir, nil)
	w.must(err)
	w.backend, w.budget = b, state.NewBudget(w.limit)
	w.budget.Add(w.others)
	w.live = w.kind.open(state.Env{Slot: liveSlot, Backend: b, Budget: w.budget})
}

// move does one of the operations that all kinds of stores share.
func (w *world) move(op string) {
	switch op {
	case "flush":
		w.flush()
	case "commit":
		w.commit()
	case "rollback":
		w.live.Rollback()
		w.flushed = nil
		w.kind.revert()
	case "freeze":
		w.freeze()
	case "apply":
		w.apply()
	case "crash":
		w.crash()
	case "lose":
		w.lose()
	case "settle":
		w.kind.settle()
	default:
		panic("storetest: no operation " + op)
	}
}

// flush checks what Flush gives.
func (w *world) flush() {
	var got []logged
	w.must(w.live.Flush(func(key, value []byte, at int64) error {
		got = append(got, logged{key, value, at})
		return nil
	}))
	fresh := w.kind.takeFresh()
	if len(got) != len(fresh) {
		w.t.Fatalf("flush gave %d records, want %d: %v", len(got), len(fresh), fresh)
	}
	for i, want := range fresh {
		r := got[i]
		isSame := bytes.Equal(r.key, want.key) && bytes.Equal(r.value, want.value) && (r.value == nil) == (want.value == nil)
		if !isSame || want.at != anyTime && r.at != want.at {
			w.t.Fatalf("flush gave %v as number %d, want %v", r, i, want)
		}
	}
	w.flushed = append(w.flushed, got...)
}

// String returns the record as failures show it.
func (r logged) String() string {
	if r.value == nil {
		return fmt.Sprintf("a delete of %q@%d", r.key, r.at)
	}
	return fmt.Sprintf("%q=%q@%d", r.key, r.value, r.at)
}

func (w *world) commit() {
	w.flush()
	for _, r := range w.flushed {
		w.log = append(w.log, logged{bytes.Clone(r.key), bytes.Clone(r.value), r.at})
	}
	w.flushed = nil
	w.live.Committed()
	w.kind.keep()
	if s := w.live.Stats(); s.Dirty != 0 {
		w.t.Fatalf("%d dirty bytes after a commit", s.Dirty)
	}
}

// freeze begins a checkpoint, unless one is under way.
func (w *world) freeze() {
	if w.frozen != nil {
		return
	}
	w.frozen = &checkpoint{batches: slices.Clone(w.live.Freeze()), data: []byte(strconv.Itoa(len(w.log)))}
	if s, ok := w.live.(state.SegmentedLive); ok {
		segments, drop := s.FreezeSegments()
		w.frozen.segments, w.frozen.drop = slices.Clone(segments), slices.Clone(drop)
	}
}

// apply ends the checkpoint that is under way.
func (w *world) apply() {
	if w.frozen == nil {
		return
	}
	w.toDisk()
	w.backend.Switch()
	w.live.Applied()
	w.frozen = nil
}

func (w *world) toDisk() {
	c := w.frozen
	for _, b := range c.batches {
		w.exact(area{slot: b.Slot}, b.Rows)
	}
	for _, b := range c.segments {
		w.exact(area{slot: b.Segment.Slot, segment: true, number: b.Segment.Number}, b.Rows)
	}
	if _, ok := w.live.(state.SegmentedLive); ok {
		w.must(w.backend.(state.SegmentedBackend).ApplySegments(c.batches, c.segments, c.drop, c.data))
	} else {
		w.must(w.backend.Apply(c.batches, c.data))
	}
}

// exact checks what a batch says of the rows before it.
func (w *world) exact(a area, rows []state.Row) {
	for _, r := range rows {
		old, ok, err := getArea(w.backend, a, r.Key, nil)
		w.must(err)
		was := int64(-1)
		if ok {
			was = int64(len(r.Key) + len(old))
		}
		if r.Known && r.Was != was {
			w.t.Fatalf("%v: row %q was %d bytes, the batch says %d", a, r.Key, was, r.Was)
		}
	}
}

// crash loses the process: with the checkpoint that was under way or without it.
func (w *world) crash() {
	if w.frozen != nil && rapid.Bool().Draw(w.t, "applied") {
		w.toDisk()
	}
	w.restart()
	from := 0
	if data := w.backend.Data(); data != nil {
		n, err := strconv.Atoi(string(data))
		w.must(err)
		from = n
	}
	w.restore(w.live, w.log[from:])
}

func (w *world) restore(s state.Live, log []logged) {
	for _, r := range log {
		w.must(s.Restore(r.key, r.value, r.at))
	}
}

func (w *world) restart() {
	w.kind.closing()
	w.live.Close()
	if used, reserved := w.budget.Used(), w.budget.Reserved(); used != w.others || reserved != 0 {
		w.t.Fatalf("a closed store holds %d bytes, and %d for filters", used-w.others, reserved)
	}
	w.backend.Close(false)
	w.start()
	w.flushed, w.frozen = nil, nil
	w.kind.revert()
}

// closing is that of a kind that has nothing to end.
func (*world) closing() {}

// lose is a crash that takes the disk: everything comes back by a bulk load.
func (w *world) lose() {
	w.dir++
	w.restart()
	to, err := w.backend.Load()
	w.must(err)
	for _, r := range w.log {
		w.must(w.live.Load(to, r.key, r.value, r.at))
	}
	w.must(to.Finish([]byte(strconv.Itoa(len(w.log)))))
}

// counted compares the counts of backend and store with the rows that a scan has found.
func (w *world) counted(rows, size int64) {
	if n, b := w.backend.Count(liveSlot); n != rows || b != size {
		w.t.Fatalf("the backend counts %d rows of %d bytes, has %d of %d", n, b, rows, size)
	}
	if s := w.live.Stats(); s.Entries != rows || s.Bytes != size-8*rows || s.Pending != 0 {
		w.t.Fatalf("stats %+v, want %d entries of %d bytes", s, rows, size-8*rows)
	}
}

func same(t *rapid.T, what string, got, want []string) {
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Fatalf("%s:\n%s\nwant\n%s", what, strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}
