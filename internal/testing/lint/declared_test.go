package lint

import (
	"go/ast"
	"go/token"
	"go/types"
	"regexp"
	"strings"
	"testing"
)

var (
	// The prefix or the ending of a node's name, or the beginning of a wrapping serde's name.
	ownName = regexp.MustCompile(`K(STREAM|TABLE)-|FLATMAP|^"(-subscription-|-(this|other)-join|\w+\("$|debezium")`)
	// What has a Kind is not always a store, so the kinds are named.
	storeKind = regexp.MustCompile(`^("(keyvalue|window|session|versioned|join|unmatched|suppress|timers)"|(buffer|collection)\.\w+Kind)$`)
)

// guesses returns the places where a file guesses what operators and stores declare.
func guesses(s source) (found []ast.Node) {
	isKind := func(x ast.Expr) bool { return storeKind.MatchString(types.ExprString(x)) }
	ast.Inspect(s.ast, func(n ast.Node) bool {
		isGuess := false
		switch n := n.(type) {
		case *ast.BasicLit:
			isGuess = n.Kind == token.STRING && ownName.MatchString(n.Value)
		case *ast.BinaryExpr:
			isGuess = (n.Op == token.EQL || n.Op == token.NEQ) && (isKind(n.X) || isKind(n.Y))
		case *ast.CaseClause:
			for _, x := range n.List {
				isGuess = isGuess || isKind(x)
			}
		case *ast.SelectorExpr:
			isGuess = n.Sel.Name == "KeySerdes" && !strings.HasPrefix(s.path, "internal/cluster/") // it records all JSON types
		}
		if isGuess {
			found = append(found, n)
		}
		return true
	})
	return found
}

func TestToolsGoByDeclarations(t *testing.T) {
	for _, s := range sources(t) {
		// The rest of package text is about the wire formats of users' serdes, which only their names tell.
		isTool := s.below("internal/tools", "internal/instance", "internal/cluster") ||
			s.path == "internal/engine/text/store.go"
		if s.test() || !isTool {
			continue
		}
		for _, n := range guesses(s) {
			t.Errorf("%s goes by a name or a kind: use graph.Traits or state.Layout", s.at(n))
		}
	}
}

func TestGuessesAreFound(t *testing.T) {
	for _, code := range []string{`is(n, "KSTREAM-MAP")`, `strings.HasPrefix(d.Key, "buffer(")`, `_ = d.Kind == "session"`,
		`_ = d.Kind != buffer.JoinKind`, `switch kind { case "window": }`, `_ = len(d.KeySerdes)`} {
		if len(guesses(parsed(t, "internal/tools/x.go", "package x\nfunc f() { "+code+" }"))) != 1 {
			t.Errorf("%s passes", code)
		}
	}
}
