//go:build compiler

package lint

import (
	"flag"
	"go/ast"
	"go/types"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// apiDir has the API of each release, so that the check needs no history.
const apiDir = "internal/testing/lint/testdata/api"

var (
	release  = flag.String("release", "", "record the API as that of the release with this name")
	checkout = flag.String("checkout", ".", "the directory whose API -release records")
)

// contradicted are the names that 098006a and 96d1b14 declare differently. 96d1b14 holds, and
// docs/upgrading-older.md gives the edits.
var contradicted = strings.Fields(`
	exactlyonce.MetadataOverhead exactlyonce.Participant.Stage
	rebalance.Assignment.Tasks rebalance.Config.Positions rebalance.Member.Local rebalance.Member.Owned
	rebalance.Move.Task rebalance.Plan.Tasks rebalance.Plan.Unassigned rebalance.Spread rebalance.Work.Task
	rebalance.Task.Compare rebalance.Task.Partition rebalance.Task.String rebalance.Task.Sub
	store.KeyValueReader store.VersionedReader store.WindowReader
`)

func TestAPIOfEveryReleaseHolds(t *testing.T) {
	if *release != "" {
		text := strings.Join(apiOf(publicPackages(t, *checkout)).lines, "\n") + "\n"
		if err := os.WriteFile(filepath.Join(apiDir, *release+".txt"), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	files, err := filepath.Glob(apiDir + "/*.txt")
	if err != nil || len(files) < 5 {
		t.Fatalf("%s has %d releases, want at least 5: %v", apiDir, len(files), err)
	}
	now := apiOf(publicPackages(t, "."))
	var released []string
	for _, file := range files {
		name := strings.TrimSuffix(filepath.Base(file), ".txt")
		lines := strings.Split(strings.TrimSpace(read(t, file)), "\n")
		released = append(released, lines...)
		for _, line := range now.lacks(lines) {
			if name != "098006a" || !slices.Contains(contradicted, strings.Fields(line)[0]) {
				t.Errorf("programs of release %s depend on this; restore it, if need be as deprecated:\n%s", name, line)
			}
		}
	}
	for _, line := range now.lines {
		if !slices.Contains(released, line) {
			t.Log("not released yet:", line)
		}
	}
}

func TestAPIChangesAreJudged(t *testing.T) {
	of := func(text string) *api {
		s := parsed(t, "p/p.go", "package p; "+text)
		p, err := new(types.Config).Check("p", s.set, []*ast.File{s.ast}, nil)
		if err != nil {
			t.Fatal(err)
		}
		return apiOf([]*types.Package{p})
	}
	const generic, option = "type S[K any] int; ", "type O interface{ o() }; type T int; "
	for _, c := range []struct {
		before, after string
		breaks        bool
	}{
		{"func F() {}", "", true},
		{"func F(int) {}", "func F(int64) {}", true},
		{"func F(...int) {}", "func F([]int) {}", true},
		{"func F[T any]() {}", "func F[T comparable]() {}", true},
		{"const C = 1", "const C = 2", true},
		{"var V int", "const V int = 0", true},
		{"type T struct{ A int }", "type T struct{}", true},
		{"type T struct{ A int }", "type T struct{ A int; b []int }", true},
		{"type T struct{ A int }", "type e struct{ A int }; type T struct{ e }", true},
		{"type T int; func (T) M() {}", "type T int; func (*T) M() {}", true},
		{"type e int; type T struct{ *e }; func (e) M() {}", "type e int; type T struct{ *e }", true},
		{"type I interface{ M() }", "type I interface{ M(); N() }", true},
		{"type I interface{ M() }", "type I interface{ M(); n() }", true},
		{"type T = int", "type T int", true},
		{generic + "func (S[K]) Map[V any](V) {}", generic + "func (S[K]) Map[V comparable](V) {}", true},
		{option + "func (T) o() {}", option, true},

		{"func F(a int, f func(b int)) {}", "func F(c int, g func(d int)) {}; func G() {}", false},
		{"type T struct{ A int }", "type T struct{ A, B int }; func (T) M() {}", false},
		{"type T int; func F(T) {}", "type U int; type T = U; func F(U) {}", false},
	} {
		if lacks := of(c.after).lacks(of(c.before).lines); len(lacks) > 0 != c.breaks {
			t.Errorf("from %q to %q: lacks %q, want a break: %v", c.before, c.after, lacks, c.breaks)
		}
	}
}
