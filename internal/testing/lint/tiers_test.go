package lint

import (
	"go/ast"
	"os"
	"slices"
	"testing"

	"github.com/kolkstreams/kolk/internal/testing/tier"
)

func TestPropertyTestsHaveAFixedSeed(t *testing.T) {
	drawsCases := func(imported string) bool {
		return permits(short(imported), "pgregory.net/rapid internal/testing/storetest internal/testing/statetest")
	}
	for _, p := range list(t, ".") {
		if slices.ContainsFunc(p.tests, drawsCases) && !slices.Contains(p.tests, module+"/internal/testing/tier") {
			t.Errorf("the tests of %s draw new cases in each run; import internal/testing/tier in one of them", p.name)
		}
	}
}

func TestTestsThatRunTasksCheckTheirInvariants(t *testing.T) {
	runsTasks := func(imported string) bool {
		return permits(short(imported), ". topology/topologytest internal/testing/apptest internal/engine/local")
	}
	for _, p := range list(t, ".") {
		countsAllocations := p.name == "internal/operator/cost"
		hasChecks := slices.Contains(p.tests, module+"/internal/testing/tier")
		if slices.ContainsFunc(p.tests, runsTasks) && !hasChecks && !countsAllocations {
			t.Errorf("the tests of %s run tasks without checks; import internal/testing/tier in one of them", p.name)
		}
	}
}

func TestOnlyTheTierChoosesTheFormOfATest(t *testing.T) {
	for _, s := range sources(t) {
		s.calls("testing", func(name string, call *ast.CallExpr) {
			if name == "Short" {
				t.Errorf("%s calls testing.Short, so a plain go test runs the long form; use tier.IsLong", s.at(call))
			}
		})
	}
}

func TestListsOfSlowTestsNameTestsThatExist(t *testing.T) {
	functions := make(map[string][]string) // by directory
	for _, s := range sources(t) {
		for _, d := range s.ast.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && s.test() {
				functions[s.dir()] = append(functions[s.dir()], f.Name.Name)
			}
		}
	}
	for dir, names := range functions {
		list := dir + "/" + tier.SlowFile
		if _, err := os.Stat(list); err != nil {
			continue
		}
		for _, name := range append(tier.NamesIn(read(t, list)), "TestMain") {
			if !slices.Contains(names, name) {
				t.Errorf("%s needs a function %s in its package", list, name)
			}
		}
	}
}
