package global

import (
	"bytes"
	"context"
	"errors"
	"reflect"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store/memstore"
)

var errBad = errors.New("bad")

// decode fails as a serde does for the texts "bad", "panic" and "away".
func decode(text []byte) error {
	switch string(text) {
	case "bad":
		return errBad
	case "panic":
		panic(errBad)
	case "away":
		return &serde.Outage{Err: errBad}
	}
	return nil
}

// lowerCase declares a table whose serdes write keys and values in lower case.
func lowerCase(policy graph.PolicyKind) *graph.GlobalTable {
	check := func(key, value []byte) ([]byte, []byte, error) {
		return bytes.ToLower(key), bytes.ToLower(value), errors.Join(decode(key), decode(value))
	}
	return &graph.GlobalTable{Topic: "colors", Store: state.Of(palette), Respells: true,
		Node:  &graph.Node{Name: "4", Alias: "palette", OnError: graph.Policy{Kind: policy}},
		Check: func(context.Context) (graph.RowCheck, error) { return check, nil }}
}

func open(ctx context.Context, t *testing.T, decl *graph.GlobalTable) *Table {
	t.Helper()
	g, err := Open(ctx, decl, state.Env{Backend: memstore.New()})
	if err != nil || g.Decl() != decl {
		t.Fatalf("the table does not open with its declaration: %v", err)
	}
	t.Cleanup(g.Close)
	return g
}

func row(value string, offset int64) *input.Record {
	return &input.Record{Key: []byte("K"), Value: []byte(value), Offset: offset}
}

func TestCheckGivesARowItsStoredBytes(t *testing.T) {
	g, r := open(t.Context(), t, lowerCase(graph.Unset)), row("RED", 0)
	why, err := g.Check(0, r)
	if why != "" || err != nil || string(r.Key) != "k" || string(r.Value) != "red" {
		t.Errorf("got %s=%s, %q, %v", r.Key, r.Value, why, err)
	}
	_, err = g.Check(0, &input.Record{Key: make([]byte, state.MaxKey+1)})
	if !errors.Is(err, state.ErrTooLarge) {
		t.Errorf("a key that no store takes: %v", err)
	}
}

func TestErrorOfARowNamesTheEntryThatSkipsIt(t *testing.T) {
	g, id := open(t.Context(), t, lowerCase(graph.Unset)), [16]byte{1}
	g.SetSkips(nil, id)
	_, err := g.Check(3, row("bad", 7))
	got, _ := errors.AsType[*current.RecordError](err)
	want := &current.RecordError{Stage: "decode", Task: "global", Node: "4", Alias: "palette", Topic: "colors",
		Partition: 3, Offset: 7, TopicID: id, Err: errors.Join(errBad)}
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("got %#v, want %#v", got, want)
	}
	former := current.RecordError{Topic: "colors", Partition: 3, Offset: 8, TopicID: [16]byte{2}}
	g.SetSkips([]string{current.SkipName(got), current.SkipName(&former), "other/3@9", "colors/3@10"}, id)
	for name, c := range map[string]struct {
		partition int32
		record    *input.Record
		why       string
		fails     bool
	}{
		"named":             {3, row("bad", 7), "skipped", false},
		"named, and panics": {3, row("panic", 10), "skipped", false},
		"named, but valid":  {3, row("red", 7), "", false},
		"another offset":    {3, row("bad", 6), "", true},
		"another partition": {2, row("bad", 7), "", true},
		"a former topic":    {3, row("bad", 8), "", true},
		"another topic":     {3, row("bad", 9), "", true},
	} {
		why, err := g.Check(c.partition, c.record)
		if why != c.why || (err != nil) != c.fails {
			t.Errorf("%s: %q, %v", name, why, err)
		}
	}
}

func TestNoRowIsSkippedInAnOutageOrADrain(t *testing.T) {
	draining := current.WithDrain(t.Context(), func(error) bool { return true })
	for value, ctx := range map[string]context.Context{"away": t.Context(), "bad": draining} {
		g := open(ctx, t, lowerCase(graph.Skip))
		g.SetSkips([]string{"colors/3@7"}, [16]byte{})
		why, err := g.Check(3, row(value, 7))
		if why != "" || !current.IsOutage(err) || err.Error() != "offset 7 of topic colors: bad" {
			t.Errorf("%s: %q, %v", value, why, err)
		}
	}
}

func TestRowsUnderAnotherSpellingAreFound(t *testing.T) {
	g := open(t.Context(), t, lowerCase(graph.Unset))
	expect := func(when string, want bool) {
		t.Helper()
		has, err := g.HasOtherKeys()
		if has != want || err != nil {
			t.Errorf("%s: %v, %v", when, has, err)
		}
	}
	put(t, g, "a", "1", "panic", "1", "z", "1")
	expect("with keys that are right or cannot be decoded", false)
	put(t, g, "bB", "1")
	expect("with another spelling among them", true)
	g.Decl().Respells = false
	expect("with a serde that has only one spelling", false)
}

func TestNotifyExcusesOnlyRowsThatThePolicySkips(t *testing.T) {
	for _, c := range []struct {
		value         string
		policy        graph.PolicyKind
		called, error string
	}{
		{"red", graph.Unset, "k=red", ""},
		{"red", graph.Skip, "k=red", ""},
		{"bad", graph.Unset, "", "OnChange: bad"},
		{"bad", graph.Skip, "", ""},
		{"panic", graph.Stop, "", "OnChange: panic: bad"},
		{"panic", graph.Skip, "", ""},
		{"away", graph.Skip, "", "OnChange: bad"},
		{"faulty hook", graph.Skip, "k=faulty hook", "OnChange: panic: bad"},
	} {
		decl, called, text := lowerCase(c.policy), "", ""
		hook := func(key, value []byte) (func(), error) {
			return func() {
				called += string(key) + "=" + string(value)
				if string(value) == "faulty hook" {
					panic(errBad)
				}
			}, decode(value)
		}
		decl.OnChange = func(context.Context) (graph.RowHook, error) { return hook, nil }
		err := open(t.Context(), t, decl).Notify([]byte("k"), []byte(c.value))
		if errors.Is(err, errBad) {
			text = err.Error()
		}
		if called != c.called || text != c.error || (err == nil) != (c.error == "") {
			t.Errorf("%+v: called with %q, and got %v", c, called, err)
		}
	}
	err := open(t.Context(), t, lowerCase(graph.Unset)).Notify([]byte("k"), []byte("bad"))
	if err != nil {
		t.Errorf("without hooks: %v", err)
	}
}

func TestOpenReturnsTheFailuresOfSerdes(t *testing.T) {
	for _, how := range []string{"bad", "panic"} {
		check, hook := lowerCase(graph.Unset), lowerCase(graph.Unset)
		check.Check = func(context.Context) (graph.RowCheck, error) { return nil, decode([]byte(how)) }
		hook.OnChange = func(context.Context) (graph.RowHook, error) { return nil, decode([]byte(how)) }
		for name, decl := range map[string]*graph.GlobalTable{"Check": check, "OnChange": hook} {
			_, err := Open(t.Context(), decl, state.Env{Backend: memstore.New()})
			if !errors.Is(err, errBad) {
				t.Errorf("%s, %s: %v", name, how, err)
			}
		}
	}
}
