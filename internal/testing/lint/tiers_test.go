package lint

import (
	"go/ast"
	"slices"
	"testing"
)

func TestPropertyTestsHaveAFixedSeed(t *testing.T) {
	drawsCases := func(imported string) bool {
		return permits(short(imported), "pgregory.net/rapid store/storetest internal/testing/statetest")
	}
	for _, p := range list(t, ".") {
		if slices.ContainsFunc(p.tests, drawsCases) && !slices.Contains(p.tests, module+"/internal/testing/tier") {
			t.Errorf("the tests of %s draw new cases in each run; import internal/testing/tier in one of them", p.name)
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
