//go:build compiler

package lint

import (
	"go/ast"
	"go/types"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/testing/breaks"
)

// releasedAPI has the API of the latest release, so that the check needs no history.
const releasedAPI = "internal/testing/lint/testdata/api.txt"

func TestAPIOfTheLatestReleaseHolds(t *testing.T) {
	now := apiOf(applicationPackages(t))
	if os.Getenv("KOLKTEST_RECORD") != "" {
		err := os.WriteFile(releasedAPI, []byte(strings.Join(now.lines, "\n")+"\n"), 0o644)
		if err != nil {
			t.Fatal(err)
		}
	}
	released := strings.Split(strings.TrimSpace(read(t, releasedAPI)), "\n")
	changes := make(map[string]string)
	for _, line := range now.lacks(released) {
		changes[strings.Fields(line)[0]] = line
	}
	breaks.Check(t, "export", changes)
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
