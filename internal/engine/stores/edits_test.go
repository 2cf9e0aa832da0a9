package stores

import (
	"fmt"
	"maps"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
)

// fakeEditor answers each edit with the same result.
type fakeEditor struct {
	state.Live
	result state.Edit
	edited []string // the keys
}

func (e *fakeEditor) decl() *state.Decl {
	return &state.Decl{Name: "a", Open: func(state.Env) state.Live { return e }}
}

func (e *fakeEditor) Edit(entry state.Found, _ []byte) state.Edit {
	e.edited = append(e.edited, string(entry.Key))
	return e.result
}

// twoRows are entries of a table. The second has no time.
var twoRows = []state.Found{{Key: []byte("x"), Value: []byte("1"), At: 5}, {Key: []byte("y"), Value: []byte("2"), At: -1}}

// withRows has the store "a" in slot 1, with twoRows and another row.
func withRows(t *testing.T) *world {
	w := newWorld(t, keyValue("other"), keyValue("a"))
	for key, value := range map[string]string{"x": "1", "y": "2", "z": "3"} {
		w.table(1).Put(key, value)
	}
	w.commit()
	return w
}

// doing describes the current record.
func (w *world) doing() string {
	r := w.Current.Rec()
	return fmt.Sprintf("at %d, input %d, erasure %t", r.Time, r.Input, r.Erasure != nil)
}

// watchTable makes "a" the store of a table, and returns the updates that it sends.
func (w *world) watchTable(sendsOld bool) *[]state.Edit {
	var updates []state.Edit
	w.Sub.Tables = map[string]graph.Table{"a": {Node: &graph.Node{Name: "table"}, SendsOld: sendsOld}}
	w.Edits().OnEdited(func(_ string, e state.Edit) { updates = append(updates, e) })
	return &updates
}

func TestATableSendsEachEditAsAnUpdateTheLastEntryFirst(t *testing.T) {
	for name, c := range map[string]struct {
		value    []byte
		sendsOld bool
		updates  []string
		rows     map[string]string
	}{
		"a correction": {[]byte("9"), true, []string{"a: y from 2 to 9 at 0, input -1, erasure false",
			"a: x from 1 to 9 at 5, input -1, erasure false"}, map[string]string{"x": "9", "y": "9", "z": "3"}},
		"a delete": {nil, false, []string{"a: y from <nil> to <nil> at 0, input -1, erasure true",
			"a: x from <nil> to <nil> at 5, input -1, erasure true"}, map[string]string{"z": "3"}},
	} {
		var updates []string
		w := withRows(t)
		w.watchTable(c.sendsOld)
		w.Edits().OnEdited(func(store string, e state.Edit) {
			updates = append(updates, fmt.Sprintf("%s: %v from %v to %v %s", store, e.Key, e.Old, e.New, w.doing()))
			equal(t, "node", w.Current.Node(), w.Sub.Tables["a"].Node)
		})
		w.must(w.Edits().Edit(1, twoRows, c.value))
		equal(t, name+", updates", updates, c.updates)
		equal(t, name+", rows", maps.Collect(w.table(1).All()), c.rows)
	}
}

func TestAnEditOfAStoreWithoutATableSendsNothing(t *testing.T) {
	w := withRows(t)
	w.must(w.Edits().Edit(1, twoRows[:1], []byte("9")))
	equal(t, "current record", w.doing(), "at 5, input -1, erasure false")
	equal(t, "changelog", w.commit(), []string{"a: x=9 at 5"})
}

func TestAnUpdateHasTheTimesOfItsWindowAndIsNeverOfHistory(t *testing.T) {
	e := &fakeEditor{result: state.Edit{Start: 20, At: 27}}
	w := newWorld(t, e.decl())
	w.Sub.Stores[0].Ends = func(start int64) int64 { return start + 10 }
	updates := w.watchTable(true)
	w.must(w.Edits().Edit(0, twoRows[:1], []byte("9")))
	equal(t, "current record", w.doing(), "at 27, input -1, erasure false")
	e.result.IsHistory = true
	w.must(w.Edits().Edit(0, twoRows, []byte("9")))
	equal(t, "updates", *updates, []state.Edit{{Start: 20, End: 30, At: 27}})
	equal(t, "edited", e.edited, []string{"x", "y", "x"})
}

func TestAnUnreadableOldValueMattersOnlyIfItIsSent(t *testing.T) {
	w := newWorld(t, (&fakeEditor{result: state.Edit{OldErr: errPlanted}}).decl())
	updates := w.watchTable(true)
	failsWith(t, w.Edits().Edit(0, twoRows, []byte("9")), "need the old value")
	equal(t, "updates with old values", len(*updates), 0)
	updates = w.watchTable(false)
	w.must(w.Edits().Edit(0, twoRows, []byte("9")))
	equal(t, "updates without", len(*updates), 2)
}

func TestVersionsAreDeletedByEditsTheNewestFirst(t *testing.T) {
	var e fakeEditor
	w := newWorld(t, e.decl())
	w.Sub.Stores[0].Layout.Form = state.ByVersion
	w.must(w.Edits().Edit(0, twoRows, nil))
	equal(t, "edited", e.edited, []string{"y", "x"})
}

func TestOperatorsEraseTheirRowsAndThenForgetThem(t *testing.T) {
	var calls []string
	w := withRows(t)
	x := w.Edits()
	x.EraseWith("a", func(name []byte) { calls = append(calls, string(name)+" "+w.doing()) })
	x.EraseWith("other", func([]byte) { t.Error("the eraser of another store was called") })
	x.OnErased(func() { calls = append(calls, "first") })
	x.OnErased(func() { calls = append(calls, "second") })
	w.must(x.Edit(1, twoRows, nil))
	equal(t, "calls", calls, []string{"x at 5, input -1, erasure true", "y at 0, input -1, erasure true",
		"first", "second"})
	equal(t, "rows, which this eraser has kept", w.table(1).Len(), 3)

	calls = nil
	w.ForgetOperators()
	w.must(x.Edit(1, twoRows, nil))
	equal(t, "calls of forgotten operators", calls, nil)
	equal(t, "rows that the store has erased itself", maps.Collect(w.table(1).All()), map[string]string{"z": "3"})
}

func TestAnErasedMemberLeavesEachOfItsGroups(t *testing.T) {
	var calls []string
	w := withRows(t)
	w.Edits().OnMemberErased("a", func(row state.Found, key []byte) {
		calls = append(calls, fmt.Sprintf("%s leaves %s %s", key, row.Key, w.doing()))
	})
	w.Edits().OnMemberErased("other", func(state.Found, []byte) { t.Error("another store was called") })
	w.Edits().EraseMember(1, twoRows, []byte("m"))
	equal(t, "calls", calls, []string{"m leaves x at 5, input -1, erasure true", "m leaves y at 0, input -1, erasure true"})
}

func TestACorrectionEndsWithItsOperators(t *testing.T) {
	w := newWorld(t)
	for _, is := range []bool{true, false, true} {
		w.Edits().SetCorrecting(is)
		equal(t, "correcting", w.Edits().IsCorrecting(), is)
	}
	w.ForgetOperators()
	equal(t, "correcting with new operators", w.Edits().IsCorrecting(), false)
}

func TestUnsentRowsAreErasedOnlyWhereThatHarmsNothing(t *testing.T) {
	w := newWorld(t)
	node := func(parents ...*graph.Node) *graph.Node {
		n := &graph.Node{Parents: parents}
		w.Sub.Nodes = append(w.Sub.Nodes, n)
		return n
	}
	alone, sharing, counted := node(), node(), node()
	for _, parent := range []*graph.Node{sharing, node()} {
		w.Sub.Outputs = append(w.Sub.Outputs, &graph.Output{Topic: graph.Topic{Name: "out"}, Node: node(parent)})
	}
	join := node(counted)
	join.Sends, join.Lookups = graph.Updates, []string{"a"}
	node(join).ShowsChanges = true
	e := &current.Erasure{Outputs: []string{"out"}}
	answers := func(n *graph.Node) []bool {
		return []bool{w.Edits().ErasesUnsent(e, n, false), w.Edits().ErasesUnsent(e, n, true)}
	}
	equal(t, "without risks", answers(alone), []bool{true, true})
	equal(t, "with a shared output", answers(sharing), []bool{true, false})
	equal(t, "with a join whose updates count", answers(counted), []bool{false, false})
	e.Outputs = nil
	equal(t, "with an output that lacks the key", answers(sharing), []bool{false, false})
}
