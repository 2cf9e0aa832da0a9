package catalog

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

func build(t *testing.T, declare func(kit)) (*topology.Topology, *graph.Graph) {
	t.Helper()
	b := kit{topology.New()}
	b.Default(serde.JSON[[]string]())
	declare(b)
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return top, graph.GraphOf(top)
}

func parse(t *testing.T, path string) *ast.File {
	t.Helper()
	f, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// noOperators are the generic types, methods and functions of package topology that add no node.
var noOperators = strings.Fields("Topic Pattern Match Sets Store SessionStore WithKey WithValue Default NewTopic First")

// exportedOperators returns all other exported functions that are generic, or methods of a generic
// type.
func exportedOperators(t *testing.T) (names []string) {
	paths, _ := filepath.Glob("../../../topology/*.go")
	for _, path := range slices.DeleteFunc(paths, func(p string) bool { return strings.HasSuffix(p, "_test.go") }) {
		for _, d := range parse(t, path).Decls {
			f, ok := d.(*ast.FuncDecl)
			if !ok {
				continue
			}
			var parts []string // the receiver, its type parameters, and the function
			if f.Recv != nil {
				ast.Inspect(f.Recv.List[0].Type, func(n ast.Node) bool {
					if id, ok := n.(*ast.Ident); ok {
						parts = append(parts, id.Name)
					}
					return true
				})
			}
			isGeneric := len(parts) > 1 || f.Type.TypeParams != nil
			parts = append(parts[:min(1, len(parts))], f.Name.Name)
			isOther := func(s string) bool { return !token.IsExported(s) || slices.Contains(noOperators, s) }
			if isGeneric && !slices.ContainsFunc(parts, isOther) {
				names = append(names, strings.Join(parts, "."))
			}
		}
	}
	return names
}

func TestEveryExportedOperatorIsBuilt(t *testing.T) {
	calls := make(map[string][]string) // by entry of the catalog
	ast.Inspect(parse(t, "operators_test.go"), func(n ast.Node) bool {
		if entry, ok := n.(*ast.KeyValueExpr); ok {
			if name, ok := entry.Key.(*ast.BasicLit); ok {
				ast.Inspect(entry.Value, func(n ast.Node) bool {
					if s, ok := n.(*ast.SelectorExpr); ok {
						calls[name.Value] = append(calls[name.Value], s.Sel.Name)
					}
					return true
				})
			}
		}
		return true
	})
	names := exportedOperators(t)
	for _, name := range names {
		if operators[name] == nil || !slices.Contains(calls[`"`+name+`"`], name[strings.Index(name, ".")+1:]) {
			t.Errorf("no entry of the catalog builds %s: add one to operators_test.go", name)
		}
	}
	for name := range operators {
		if name, _, _ = strings.Cut(name, "/"); !slices.Contains(names, name) {
			t.Errorf("%s is no exported operator", name)
		}
	}
}

func TestEveryNodeDeclaresItsOperator(t *testing.T) {
	for name, declare := range operators {
		t.Run(name, func(t *testing.T) {
			_, g := build(t, declare)
			for _, n := range graph.NewFlow(graph.Parents, g.Subs...).Nodes {
				usesState := n.WrittenStore != "" || len(n.Lookups) > 0
				switch {
				case n.Sends == 0:
					t.Errorf("%s does not declare what it sends", n.Name)
				case (n.Earliest != nil) != (n.Holds == graph.UntilEventTime || n.Regroups):
					t.Errorf("%s: Holds and Earliest disagree", n.Name)
				case usesState && n.Order == graph.AnyOrder && !(n.IsRowByRow && n.Sends == graph.Updates):
					t.Errorf("%s uses state, but declares that order does not matter", n.Name)
				case n.IsRowByRow && (n.Holds != graph.HoldsNothing || n.Keys == graph.OtherKeys):
					t.Errorf("%s is not row by row", n.Name)
				case n.WrittenStore != "" && !slices.Contains(n.Together, n.WrittenStore):
					t.Errorf("%s: %v lacks its own store", n.Name, n.Together)
				}
			}
		})
	}
}

// Each entry here has one operator with stores.
func TestStoresOfAnOperatorBelongTogether(t *testing.T) {
	for name, want := range map[string]string{
		"Stream.OuterJoin":           "pairs-outer-other-join-store pairs-outer-shared-join-store pairs-outer-this-join-store",
		"Grouped.CountDistinct":      "counts counts-members",
		"Windowed.AggregateDistinct": "sums sums-members",
		"Ranking.Lists":              "last last-index last-lists",
		"WindowTop":                  "best best-index",
		"GroupedTable.Min":           "least least-scores",
		"Table.JoinForeign":          "fk-subscription-store joined",
		"Stream.Process":             "history lists sessions sets table timers windows",
	} {
		_, g := build(t, operators[name])
		flow := graph.NewFlow(graph.Parents, g.Subs...)
		for store := range strings.FieldsSeq(want) {
			if len(flow.Writers[store]) == 0 {
				t.Errorf("%s: nothing writes %s", name, store)
			}
			for _, n := range flow.Writers[store] {
				if got := strings.Join(slices.Sorted(slices.Values(n.Together)), " "); got != want {
					t.Errorf("%s: %s has %q, want %q", name, n.Name, got, want)
				}
			}
		}
	}
}

// The layouts must fit the rows that the operators write.
func TestEveryStoreDeclaresItsRows(t *testing.T) {
	for name, declare := range operators {
		t.Run(name, func(t *testing.T) {
			top, g := build(t, declare)
			d := topologytest.New(t, top)
			inputs, _ := g.UserTopics()
			slices.Sort(inputs)
			for _, after := range []time.Duration{time.Minute, 3 * time.Hour} { // the second record closes windows
				for _, in := range inputs {
					d.Input(topic(in)).SendAt(d.At(after), key, value)
				}
			}
			for _, sub := range g.Subs {
				for _, s := range sub.Stores {
					rows := d.Changelog(s.Name)
					if len(rows) == 0 && name != "Stream.LookUpAsync" { // the driver waits for calls
						t.Errorf("%s has no rows to check", s.Name)
					}
					for _, r := range rows {
						checkRow(t, s, r.Key, r.Value)
					}
					if s.Read != nil && !s.Derived && state.FormOf(s.Kind) != s.Layout.Form {
						t.Errorf("%s: clients take its kind for another form", s.Name)
					}
				}
			}
		})
	}
}

func checkRow(t *testing.T, d *state.Decl, name, row []byte) {
	t.Helper()
	l := d.Layout
	if got, err := d.KeyOf(name); err != nil || string(got[:max(0, len(got)-span.TailOf(l.Key))]) != key {
		t.Errorf("%s: the key in %q is %q, %v", d.Name, name, got, err)
	}
	if k, start, end, err := d.Split(name); err != nil || !l.IsInternal && d.Elements == nil &&
		!bytes.Equal(d.Join(k, start, end), name) {
		t.Errorf("%s: %q is split into %q, %d, %d, %v", d.Name, name, k, start, end, err)
	}
	if l.Value == nil && !l.IsInternal {
		t.Errorf("%s: tools may write its rows, but have no serde", d.Name)
	}
	if row == nil || l.Value == nil || d.IsAuxiliary(name) {
		return
	}
	found, codec := 0, text.NewCodec(t.Context(), l.Value, serde.Target{})
	check := func(b *[]byte) error {
		if *b == nil {
			return nil
		}
		v, err := codec.Decode(*b)
		if s, isText := v.(string); err != nil || isText && s != value {
			t.Errorf("%s: a value in %q is %v, %v", d.Name, row, v, err)
		}
		found++
		return nil
	}
	if l.Rewrite == nil {
		check(&row)
	} else if again, err := l.Rewrite(row, check); err != nil || found == 0 || !bytes.Equal(again, row) {
		t.Errorf("%s: %q has %d values, and is rewritten as %q, %v", d.Name, row, found, again, err)
	}
}

// Its operator could not read such a row, and would stop the task.
func TestRowsOfALookUpAsyncCannotBeLoaded(t *testing.T) {
	_, g := build(t, operators["Stream.LookUpAsync"])
	s, err := text.New(t.Context(), g, "app").Store("calls")
	if err != nil {
		t.Fatal(err)
	}
	_, _, _, err = s.Record(text.Row{Key: []byte(`"key"`), Value: []byte(`"dmFsdWU="`)})
	if err == nil || !strings.Contains(err.Error(), "only its operator") {
		t.Errorf("got %v", err)
	}
}

func TestBuildRefusesAStoreWithoutALayout(t *testing.T) {
	b := kit{topology.New()}
	h := newTable()
	state.Of(h).Layout = state.Layout{}
	b.s().ProcessValues("p", func() idle { return idle{} }, h)
	if _, err := b.Build(); err == nil || !strings.Contains(err.Error(), "store table does not declare the layout") {
		t.Errorf("got %v", err)
	}
}
