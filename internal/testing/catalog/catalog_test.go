//go:build scenarios

package catalog

import (
	"bytes"
	"cmp"
	"go/ast"
	"go/parser"
	"go/token"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// samples returns small cases that have an entry, with most of its options.
func samples(e *entry, end ending) (all []*Case) {
	for seed := uint64(0); len(all) < 8; seed++ {
		r := rand.New(rand.NewPCG(seed, hash(e.name)))
		d, c := &drawing{Rand: r, partitions: 1}, &Case{partitions: 1}
		depth := min(int(seed)/32, 2) // Build refuses some entries right behind a source
		if !d.try(func() { d.finish(d.add(e, -1, depth)) }) {
			continue
		}
		// topologytest gives all topics the same number of partitions.
		if c.link(d.choices); !slices.ContainsFunc(c.nodes, func(n *node) bool { return n.width > 1 }) {
			(&writer{Case: c, Rand: r}).write(end)
			c.derive()
			all = append(all, c)
		}
	}
	return all
}

func build(t *testing.T, c *Case) (*topology.Topology, *graph.Graph) {
	t.Helper()
	top, err := c.Build(Hooks{})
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
var noOperators = strings.Fields("Topic Pattern Match Sets Store SessionStore WithKey WithValue Default NewTopic First " +
	"JSONTopic OnChange")

// optionOf has the operators that only give another argument to that of an entry, and that entry.
var optionOf = map[string]string{"Stream.RepartitionAs": "Stream.Repartition"}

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
			isOther := func(s string) bool {
				return !token.IsExported(s) || slices.Contains(noOperators, s)
			}
			if isGeneric && !slices.ContainsFunc(parts, isOther) {
				names = append(names, strings.Join(parts, "."))
			}
		}
	}
	return names
}

// callsOfEntries returns the methods and functions that the code of each entry calls.
func callsOfEntries(t *testing.T) map[string][]string {
	calls := make(map[string][]string)
	paths, _ := filepath.Glob("*.go")
	for _, path := range paths {
		ast.Inspect(parse(t, path), func(n ast.Node) bool {
			if entry, ok := n.(*ast.CompositeLit); ok && len(entry.Elts) > 0 {
				if name, ok := entry.Elts[0].(*ast.BasicLit); ok {
					ast.Inspect(entry, func(n ast.Node) bool {
						if s, ok := n.(*ast.SelectorExpr); ok {
							calls[name.Value] = append(calls[name.Value], s.Sel.Name)
						}
						return true
					})
				}
			}
			return true
		})
	}
	return calls
}

func TestEveryExportedOperatorHasAnEntry(t *testing.T) {
	calls, names := callsOfEntries(t), exportedOperators(t)
	for _, name := range names {
		builder := cmp.Or(optionOf[name], name)
		i := slices.IndexFunc(entries, func(e entry) bool { return e.name == builder })
		if i < 0 || entries[i].model == nil ||
			!slices.Contains(calls[`"`+builder+`"`], name[strings.Index(name, ".")+1:]) {
			t.Errorf("no entry of the catalog builds %s: add one, with a model", name)
		}
	}
	for _, e := range entries {
		if !slices.Contains(names, e.name) {
			t.Errorf("%s is no exported operator", e.name)
		}
	}
}

func TestEveryNodeDeclaresItsOperator(t *testing.T) {
	for i := range entries {
		for _, c := range samples(&entries[i], allGoOn) {
			_, g := build(t, c)
			for _, n := range graph.NewFlow(graph.Parents, g.Subs...).Nodes {
				usesState := n.WrittenStore != "" || len(n.Lookups) > 0
				// A node that merges the two sides of a join leaves it to them to declare the order.
				onlyKeepsRows := n.Sends == graph.Updates && (n.IsRowByRow || len(n.Parents) > 1)
				switch {
				case n.Sends == 0:
					t.Errorf("%s does not declare what it sends", n.Name)
				case n.Earliest != nil && !n.Regroups && n.Earliest(epoch) > epoch:
					t.Errorf("%s lets the watermark behind it run ahead", n.Name)
				case usesState && n.Order == graph.AnyOrder && !onlyKeepsRows:
					t.Errorf("%s uses state, but declares that order does not matter", n.Name)
				case n.IsRowByRow && (n.Holds != graph.HoldsNothing || n.Keys == graph.OtherKeys):
					t.Errorf("%s is not row by row", n.Name)
				case n.WrittenStore != "" && !slices.Contains(n.Together, n.WrittenStore):
					t.Errorf("%s: %v lacks its own store", n.Name, n.Together)
				}
			}
		}
	}
}

func TestStoresOfAnOperatorBelongTogether(t *testing.T) {
	for path, want := range map[string]string{
		"Stream.OuterJoin":           "x-outer-other-join-store x-outer-shared-join-store x-outer-this-join-store",
		"Grouped.CountDistinct":      "x x-members",
		"Windowed.AggregateDistinct": "x x-members",
		"WindowTop":                  "x x-index",
		"TableTop":                   "x x-index",
		"GroupedTable.Min":           "x x-scores",
	} {
		c := samples(entryNamed(path), nothing)[0]
		i := slices.IndexFunc(c.nodes, func(n *node) bool { return n.name == path })
		_, g := build(t, c)
		checkTogether(t, g, strings.ReplaceAll(want, "x-", c.nodes[i].id+"-"), c.nodes[i].id)
	}
	b := topology.NewUnordered()
	b.Default(serde.JSON[[]int64]())
	in, rows := b.Stream(topic("in")), b.Table("rows", topic("rows"), few)
	topology.Last(in.GroupByKey(), "last", few, 3).Lists().Store()
	rows.JoinForeign("fk", b.Table("others", topic("others"), few), new(node).foreignKey, innerPair).Stored("joined")
	newKeeper, stores := site{node: &node{choice: choice{id: "p"}}}.keeper()
	in.Process("p", newKeeper, stores...)
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"last last-index last-lists", "fk-subscription-store joined",
		"p-lists p-sessions p-table p-versions p-windows"} {
		checkTogether(t, graph.GraphOf(top), want, "")
	}
}

func checkTogether(t *testing.T, g *graph.Graph, want, id string) {
	t.Helper()
	if strings.HasPrefix(want, "x ") {
		want = id + want[1:]
	}
	flow := graph.NewFlow(graph.Parents, g.Subs...)
	for store := range strings.FieldsSeq(want) {
		if len(flow.Writers[store]) == 0 {
			t.Errorf("nothing writes %s", store)
		}
		for _, n := range flow.Writers[store] {
			if got := strings.Join(slices.Sorted(slices.Values(n.Together)), " "); got != want {
				t.Errorf("%s has %q, want %q", n.Name, got, want)
			}
		}
	}
}

// The layouts must fit the rows that the operators write.
func TestEveryStoreDeclaresItsRows(t *testing.T) {
	for i, e := range entries {
		t.Run(e.name, func(t *testing.T) {
			hasRows := map[string]bool{} // by the name of a store of the entry, without the id
			for _, c := range samples(&entries[i], allGoOn) {
				_, g := build(t, c)
				d := drive(t, c)
				for _, s := range g.Stores() {
					isGlobal := slices.ContainsFunc(g.Globals, func(x *graph.GlobalTable) bool { return x.Store == s })
					if isGlobal || s.Source != "" { // it has no changelog
						continue
					}
					has := false
					for _, r := range d.Changelog(s.Name) {
						has = checkRow(t, s, r.Key, r.Value) || has
					}
					if slices.ContainsFunc(c.nodes, func(n *node) bool { return n.name == e.name && n.id == idIn(s.Name) }) {
						hasRows[s.Name[3:]] = hasRows[s.Name[3:]] || has
					}
					if s.Read != nil && !s.Derived && state.FormOf(s.Kind) != s.Layout.Form {
						t.Errorf("%s: clients take its kind for another form", s.Name)
					}
				}
			}
			for store, has := range hasRows {
				if !has && e.name != "Stream.LookUpAsync" { // the driver waits for calls
					t.Errorf("the store %q has no rows to check", store)
				}
			}
		})
	}
}

// isKey is also true for the ids of Deduplicate, which are a key and a digit.
func isKey(s string) bool { return slices.Contains(keys, strings.TrimRight(s, "012")) }

// checkRow returns false for a row that could have values, but has none.
func checkRow(t *testing.T, d *state.Decl, name, row []byte) bool {
	t.Helper()
	l := d.Layout
	if got, err := d.KeyOf(name); err != nil || !isKey(string(got[:max(0, len(got)-span.TailOf(l.Key))])) {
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
		return row != nil
	}
	found, codec := 0, text.NewCodec(t.Context(), l.Value, serde.Target{})
	check := func(b *[]byte) error {
		if *b == nil {
			return nil
		}
		if v, err := codec.Decode(*b); err != nil { // an int64 has exactly eight bytes
			t.Errorf("%s: a value in %q is %v, %v", d.Name, row, v, err)
		}
		found++
		return nil
	}
	if l.Rewrite == nil {
		check(&row)
	} else if again, err := l.Rewrite(row, check); err != nil || !bytes.Equal(again, row) {
		t.Errorf("%s: %q has %d values, and is rewritten as %q, %v", d.Name, row, found, again, err)
	}
	return found > 0
}

// Its operator could not read such a row, and would stop the task.
func TestRowsOfALookUpAsyncCannotBeLoaded(t *testing.T) {
	c := samples(entryNamed("Stream.LookUpAsync"), nothing)[0]
	_, g := build(t, c)
	s, err := text.New(t.Context(), g, "app").Store(c.nodes[len(c.nodes)-1].id)
	if err != nil {
		t.Fatal(err)
	}
	_, _, _, err = s.Record(text.Row{Key: []byte(`"key"`), Value: []byte(`"dmFsdWU="`)})
	if err == nil || !strings.Contains(err.Error(), "only its operator") {
		t.Errorf("got %v", err)
	}
}

func TestBuildRefusesAStoreWithoutALayout(t *testing.T) {
	b := topology.NewUnordered()
	h := store.NewKeyValue("table", str, number, few)
	state.Of(h).Layout = state.Layout{}
	b.Stream(topic("in")).ProcessValues("p", site{}.relay, h)
	if _, err := b.Build(); err == nil || !strings.Contains(err.Error(), "store table does not declare the layout") {
		t.Errorf("got %v", err)
	}
}
