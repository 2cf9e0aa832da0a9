//go:build scenarios

package windowing

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// onlyPlain has the methods of Stream that WindowStream leaves to ByKey, Map and WindowKeyed. They
// keep state, join, or place keys, and the user must choose whether the window is part of the key.
// Split would lead to a Stream with windowed keys, which Go does not allow for a method.
var onlyPlain = strings.Fields(`Deduplicate GroupBy GroupByKey InOrder LookUpAsync Process ProcessValues Sequence ToTable
	Join LeftJoin OuterJoin JoinAsOf LeftJoinAsOf JoinGlobal LeftJoinGlobal JoinTable LeftJoinTable
	JoinTableWithin LeftJoinTableWithin Repartition RepartitionAs RepartitionBy WithKey Split`)

// methods returns the exported methods of topology's types with keys and values. Reflection does
// not show methods that have type parameters.
func methods(t *testing.T) map[string][]string {
	all := make(map[string][]string)
	paths, _ := filepath.Glob("../../../topology/*.go")
	for _, path := range slices.DeleteFunc(paths, func(p string) bool { return strings.HasSuffix(p, "_test.go") }) {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range file.Decls {
			f, ok := d.(*ast.FuncDecl)
			if !ok || f.Recv == nil || !f.Name.IsExported() {
				continue
			}
			if receiver, ok := f.Recv.List[0].Type.(*ast.IndexListExpr); ok {
				name := receiver.X.(*ast.Ident).Name
				all[name] = append(all[name], f.Name.Name)
			}
		}
	}
	return all
}

func TestWindowStreamKeepsUpWithStream(t *testing.T) {
	of := methods(t)
	for _, name := range of["Stream"] {
		if slices.Contains(of["WindowStream"], name) == slices.Contains(onlyPlain, name) {
			t.Errorf("Stream.%s must be either a method of WindowStream or in onlyPlain", name)
		}
	}
	for _, name := range onlyPlain {
		if !slices.Contains(of["Stream"], name) {
			t.Errorf("Stream has no method %s", name)
		}
	}
}

func TestBuildNamesMistakes(t *testing.T) {
	finals := func(b *topology.Builder, name string, w window.Spec) topology.WindowStream[string, int64] {
		return b.Stream(in).GroupByKey().Windowed(w).Count(name).Final()
	}
	for want, declare := range map[string]func(*topology.Builder){
		"merges different windows": func(b *topology.Builder) {
			finals(b, "a", hours).Merge(finals(b, "b", hours.Offset(time.Minute)))
		},
		"zero stream": func(b *topology.Builder) { finals(b, "a", hours).Merge(topology.WindowStream[string, int64]{}) },
		"Regroup follows Merge": func(b *topology.Builder) {
			finals(b, "a", hours).Merge(finals(b, "b", hours)).Regroup(toOneGroup)
		},
		"call Final on the ranking": func(b *topology.Builder) { topOfRecords(b).Lists().Final() },
	} {
		b := topology.NewUnordered()
		declare(b)
		if _, err := b.Build(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
