//go:build compiler

package lint

import (
	"go/ast"
	"slices"
	"strings"
	"testing"
)

// Package pace can be tested from a table only as long as it gets all its facts as arguments.

const paceDir = "internal/instance/pace"

// clockFunctions are those of package time that read the clock, or wait for it.
const clockFunctions = "Now Since Until Sleep After AfterFunc Tick NewTimer NewTicker"

func outsideFactsOfPace(files []source) (found []string) {
	for _, s := range files {
		if s.dir() != paceDir {
			continue
		}
		for _, dir := range importsOf(s) {
			if strings.Contains(dir, "franz-go") {
				found = append(found, s.path+" imports a Kafka client")
			}
		}
		ast.Inspect(s.ast, func(n ast.Node) bool {
			selector, ok := n.(*ast.SelectorExpr)
			if !ok {
				return true
			}
			from, ok := selector.X.(*ast.Ident)
			if ok && from.Name == "time" && slices.Contains(strings.Fields(clockFunctions), selector.Sel.Name) {
				found = append(found, s.path+" uses time."+selector.Sel.Name)
			}
			return true
		})
	}
	return found
}

func TestPaceKnowsNeitherKafkaNorTheClock(t *testing.T) {
	for _, fault := range outsideFactsOfPace(sources(t)) {
		t.Errorf("%s; let the worker pass that fact as an argument", fault)
	}
}

func TestAClockOrAClientInPaceIsFound(t *testing.T) {
	const text = `package p
import ("time"; _ "github.com/twmb/franz-go/pkg/kgo")
var _, _ = time.Now, time.Second`
	wantFaults(t, outsideFactsOfPace([]source{parsed(t, paceDir+"/a.go", text), parsed(t, "store/b.go", text)}),
		paceDir+"/a.go imports a Kafka client", paceDir+"/a.go uses time.Now")
}
