package inflight

import (
	"reflect"
	"slices"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/carried"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// waiting is a record whose result a fakeCaller has not sent.
type waiting struct {
	input               int
	offset, since, hold int64
	key                 string
}

// fakeCaller is a Caller and KeptCalls whose answers the test sets.
type fakeCaller struct {
	records                          []waiting
	isFull, canGoOn, isStuck, isBusy bool
	problem                          string
	goOn, save                       func()
	commits                          []bool // the arguments of Committed
}

func (c *fakeCaller) IsEmpty() bool             { return len(c.records) == 0 }
func (c *fakeCaller) IsFull() bool              { return c.isFull }
func (c *fakeCaller) CanGoOn() bool             { return c.canGoOn }
func (c *fakeCaller) IsStuck() bool             { return c.isStuck }
func (c *fakeCaller) IsBusy() bool              { return c.isBusy }
func (c *fakeCaller) GoOn()                     { c.goOn() }
func (c *fakeCaller) Save()                     { c.save() }
func (c *fakeCaller) Committed(isBusy bool)     { c.commits = append(c.commits, isBusy) }
func (c *fakeCaller) Trouble() (string, string) { return c.problem, "wait" }
func (c *fakeCaller) Since() int64              { return c.least(func(w waiting) int64 { return w.since }) }
func (c *fakeCaller) Hold() int64               { return c.least(func(w waiting) int64 { return w.hold }) }

func (c *fakeCaller) HasKey(key []byte) bool {
	return slices.ContainsFunc(c.records, func(w waiting) bool { return w.key == string(key) })
}

func (c *fakeCaller) FirstOffset(input int) int64 {
	return c.least(func(w waiting) int64 {
		if w.input != input {
			return Never
		}
		return w.offset
	})
}

func (c *fakeCaller) least(of func(waiting) int64) int64 {
	at := int64(Never)
	for _, w := range c.records {
		at = min(at, of(w))
	}
	return at
}

// world has the calls of a sub-topology with the inputs "left" and "right". A test adds the other
// nodes before it registers a caller.
type world struct {
	Calls
	t           *testing.T
	sub         *graph.Sub
	left, right *graph.Node
	queues      *input.Queues
	now         *current.Record
	facts       *carried.Facts
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, sub: new(graph.Sub), now: new(current.New(current.Config{}))}
	w.left, w.right = w.node("left"), w.node("right")
	for _, n := range w.sub.Nodes {
		w.sub.Inputs = append(w.sub.Inputs, &graph.Input{Topic: graph.Topic{Name: n.Name}, Node: n})
	}
	w.queues = input.New(input.Config{Sub: w.sub, Plan: progress.New(new(graph.Graph), nil)})
	w.facts = new(carried.New(carried.Config{Sub: w.sub}))
	w.Open(Config{Sub: w.sub, Current: w.now, Queues: w.queues, Carried: w.facts})
	return w
}

func (w *world) node(name string, parents ...*graph.Node) *graph.Node {
	n := &graph.Node{Name: name, Parents: parents}
	w.sub.Nodes = append(w.sub.Nodes, n)
	return n
}

func (w *world) writer(store string, parents ...*graph.Node) *graph.Node {
	n := w.node("writer of "+store, parents...)
	n.WrittenStore = store
	return n
}

func (w *world) sink(topic string, keepsOrder bool, parent *graph.Node) {
	n := w.node("sink after "+parent.Name, parent)
	w.sub.Outputs = append(w.sub.Outputs, &graph.Output{Topic: graph.Topic{Name: topic}, Node: n, KeepsOrder: keepsOrder})
}

func (w *world) register(n *graph.Node) (*Call, *fakeCaller) {
	caller := &fakeCaller{save: func() {}}
	return w.Add(n, caller), caller
}

// fetch appends a record to the queue of an input.
func (w *world) fetch(from int, key []byte) {
	offset := w.queues.Position(from)
	if err := w.queues.Add(from, []input.Record{{Key: key, Offset: offset}}, offset+1, offset+1); err != nil {
		w.t.Fatal(err)
	}
}

// process fetches and takes some records of an input.
func (w *world) process(from, records int) {
	for range records {
		w.fetch(from, nil)
		w.now.Take(from, w.queues.Head(from), 0)
		if err := w.queues.Pop(from); err != nil {
			w.t.Fatal(err)
		}
	}
}

func equal[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s: %+v, want %+v", what, got, want)
	}
}

func TestRivalsAreTheNodesThatMeetTheResultsInState(t *testing.T) {
	for name, c := range map[string]struct {
		build      func(w *world, call *graph.Node)
		feedsState bool
		rivals     []string
	}{
		"no state": {func(w *world, call *graph.Node) { w.node("merge", call, w.right) }, false, nil},
		"state upstream": {func(w *world, call *graph.Node) {
			call.Parents = []*graph.Node{w.writer("a", w.left)}
		}, false, nil},
		"separate stores": {func(w *world, call *graph.Node) {
			w.writer("a", call)
			w.writer("b", w.right)
		}, true, []string{"writer of a"}},
		"the calls have a store that is read downstream": {func(w *world, call *graph.Node) {
			call.WrittenStore = "a"
			w.node("join", call).Lookups = []string{"a"}
		}, true, []string{"join"}},
		"a path around the calls": {func(w *world, call *graph.Node) {
			w.writer("a", call, w.left)
		}, true, []string{"left", "writer of a"}},
		"the results read a store": {func(w *world, call *graph.Node) {
			w.node("join", call).Lookups = []string{"a"}
			w.writer("a", w.right)
		}, true, []string{"right", "join", "writer of a"}},
		"the results write a store": {func(w *world, call *graph.Node) {
			w.node("join", w.right).Lookups = []string{"a"}
			w.writer("a", call)
		}, true, []string{"right", "join", "writer of a"}},
		"a shared topic with the same keys": {func(w *world, call *graph.Node) {
			w.sink("out", true, call)
			w.sink("out", true, w.right)
		}, false, nil},
		"a shared topic with other keys": {func(w *world, call *graph.Node) {
			call.Keys = graph.OtherKeys
			w.sink("out", true, call)
			w.sink("out", true, w.right)
		}, true, []string{"right", "sink after call", "sink after right"}},
	} {
		w := newWorld(t)
		n := w.node("call", w.left)
		c.build(w, n)
		call, _ := w.register(n)
		var rivals []string
		for _, m := range w.sub.Nodes {
			if call.IsRival(m) {
				rivals = append(rivals, m.Name)
			}
		}
		equal(t, name+", rivals", rivals, c.rivals)
		equal(t, name+", feeds state", call.FeedsState(), c.feedsState)
	}
}

func TestCallsFeedOnlyTheNodesDownstreamThatKeepState(t *testing.T) {
	w := newWorld(t)
	n := w.node("call", w.left)
	count := w.writer("a", w.node("map", n))
	w.writer("b", w.right)
	call, _ := w.register(n)
	for _, m := range w.sub.Nodes {
		equal(t, m.Name, call.Feeds(func(other *graph.Node) bool { return other == m }), m == count)
	}
}

func TestTheAnswersOfAllOperatorsCount(t *testing.T) {
	w := newWorld(t)
	first, second := w.node("first", w.left), w.node("second", w.right)
	w.writer("a", second)
	plainCall, plain := w.register(first)
	orderedCall, ordered := w.register(second)
	check := func(when string, inFlight, oweState bool, since, hold int64) {
		t.Helper()
		equal(t, when, []any{w.AreInFlight(), w.OweState(), LeastSince(w.All()), w.Hold()},
			[]any{inFlight, oweState, since, hold})
	}
	check("without calls", false, false, Never, Never)
	plain.records = []waiting{{since: 5, hold: 8}}
	check("with a call that feeds no state", true, false, 5, 8)
	ordered.records = []waiting{{since: 6, hold: 7}}
	check("with both", true, true, 5, 7)
	plain.records, ordered.records = []waiting{{since: 9, hold: 3}}, []waiting{{since: 4, hold: 7}}
	check("with other times", true, true, 4, 3)

	equal(t, "full at first", w.IsFull(), false)
	equal(t, "ready at first", w.Ready(), nil)
	ordered.isFull, ordered.canGoOn, ordered.problem = true, true, "down"
	equal(t, "full", w.IsFull(), true)
	equal(t, "the second is ready", w.Ready() == orderedCall, true)
	plain.canGoOn = true
	equal(t, "the first goes first", w.Ready() == plainCall, true)
	equal(t, "its node", plainCall.Node(), first)
	var troubles []string
	w.Troubles(func(n *graph.Node, problem, remedy string) { troubles = append(troubles, n.Name, problem, remedy) })
	equal(t, "troubles", troubles, []string{"second", "down", "wait"})

	w.ForgetOperators()
	check("without operators", false, false, Never, Never)
}

func TestWhatIsLastingOutlivesTheOperators(t *testing.T) {
	w, created := newWorld(t), 0
	create := func() any {
		created++
		return created
	}
	equal(t, "at first", w.Lasting(w.left, create), 1)
	w.Rollback()
	w.ForgetOperators()
	equal(t, "for another node", w.Lasting(w.right, create), 2)
	equal(t, "after a rollback", w.Lasting(w.left, create), 1)
}

func TestAResultIsCurrentWhileItIsSentAndNeedsACommit(t *testing.T) {
	for name, end := range map[string]func(*Calls){"commit": (*Calls).Committed, "rollback": (*Calls).Rollback} {
		w := newWorld(t)
		call, caller := w.register(w.node("call", w.left))
		caller.goOn = func() {}
		w.Continue(call)
		equal(t, "uncommitted without a result", w.HasUncommitted(), false)
		caller.goOn = func() {
			w.BeginResult(5, 7)
			since, isResult := w.ResultSince()
			arrival, _ := w.now.Result()
			equal(t, "during the result", []any{since, arrival, isResult}, []any{int64(5), int64(7), true})
		}
		w.Continue(call)
		_, isResult := w.ResultSince()
		equal(t, "is a result afterwards", isResult, false)
		equal(t, "uncommitted", w.HasUncommitted(), true)
		end(&w.Calls)
		equal(t, "uncommitted after a "+name, w.HasUncommitted(), false)
	}
}

func TestSaveStoresTheRecordsAndMarksTheirHold(t *testing.T) {
	w := newWorld(t)
	first, second := w.node("first", w.left), w.node("second", w.right)
	_, idle := w.register(first)
	call, busy := w.register(second)
	var savedAt []*graph.Node
	idle.save = func() { savedAt = append(savedAt, w.now.Node()) }
	busy.save, busy.records = idle.save, []waiting{{since: 3, hold: 40}}
	check := func(when string, hold int64, mark meta.Number) {
		t.Helper()
		var marks meta.Marks
		w.facts.SaveMarks(&marks)
		equal(t, when, call.CommittedHold(), hold)
		equal(t, when+", marks", []meta.Number{marks.Get(meta.NodeHold.Of("first")),
			marks.Get(meta.NodeHold.Of("second"))}, []meta.Number{{}, mark})
	}
	check("before Save", -1, meta.Number{})
	w.Save()
	w.facts.CommitNumbers()
	equal(t, "current nodes", savedAt, []*graph.Node{first, second})
	check("with a call", 40, meta.Some(40))
	busy.records = nil
	w.Save()
	check("without calls", -1, meta.Number{})
	w.facts.Rollback()
	check("after that commit has failed", 40, meta.Some(40))
}

func TestAKeptCallBlocksTheTaskAndAllNodesLearnOfIt(t *testing.T) {
	w := newWorld(t)
	w.register(w.node("in the background", w.left))
	firstCall, first := w.register(w.node("first", w.left))
	secondCall, second := w.register(w.node("second", w.right))
	firstCall.SetKept(first)
	secondCall.SetKept(second)
	for _, isBusy := range []bool{false, true} {
		second.isBusy = isBusy
		equal(t, "blocked", w.IsBlocked(), isBusy)
		w.Committed()
	}
	equal(t, "commits of the first", first.commits, []bool{false, true})
	equal(t, "commits of the second", second.commits, []bool{false, true})
}
