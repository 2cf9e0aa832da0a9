package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"
)

// The largest sizes. Those of a function and a line apply to the code of the library only.
const (
	longestFile    = 500
	longestTest    = 800
	longestFunc    = 80
	longestCode    = 120 // characters; a tab is one
	longestComment = 100
)

// The rules name files from the root of the repository.
func TestMain(m *testing.M) {
	if err := os.Chdir("../../.."); err != nil {
		panic(err)
	}
	os.Exit(m.Run())
}

// source is a Go file of any module in the repository.
type source struct {
	path  string // with slashes, from the root
	lines []string
	set   *token.FileSet
	ast   *ast.File
}

func (s source) test() bool      { return strings.HasSuffix(s.path, "_test.go") }
func (s source) dir() string     { return filepath.ToSlash(filepath.Dir(s.path)) }
func (s source) command() bool   { return s.ast.Name.Name == "main" }
func (s source) generated() bool { return ast.IsGenerated(s.ast) }

// below reports whether the file lies in one of the top folders.
func (s source) below(dirs ...string) bool {
	return slices.ContainsFunc(dirs, func(d string) bool { return strings.HasPrefix(s.path, d+"/") })
}

// at is where a node stands, for messages.
func (s source) at(n ast.Node) string {
	p := s.set.Position(n.Pos())
	p.Filename = s.path
	return p.String()
}

// parsed makes a source of a text.
func parsed(t *testing.T, path, text string) source {
	t.Helper()
	s := source{path: path, lines: strings.Split(strings.TrimSuffix(text, "\n"), "\n"), set: token.NewFileSet()}
	var err error
	if s.ast, err = parser.ParseFile(s.set, path, text, parser.ParseComments|parser.SkipObjectResolution); err != nil {
		t.Fatal(err)
	}
	return s
}

var allSources []source

// sources parses all files of the repository, once. No test may change them.
func sources(t *testing.T) (all []source) {
	t.Helper()
	if allSources != nil {
		return allSources
	}
	err := filepath.WalkDir(".", func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && (d.Name() == "testdata" || (strings.ContainsAny(d.Name()[:1], "._") && name != ".")) {
			return fs.SkipDir
		}
		if d.IsDir() || filepath.Ext(name) != ".go" {
			return nil
		}
		text, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		all = append(all, parsed(t, filepath.ToSlash(name), string(text)))
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	allSources = all
	return all
}

func TestNoLongFiles(t *testing.T) {
	for _, s := range sources(t) {
		most := longestFile
		if s.test() {
			most = longestTest
		}
		if len(s.lines) > most && !s.generated() {
			t.Errorf("%s has %d lines; %d is the most", s.path, len(s.lines), most)
		}
	}
}

func TestLibraryCodeIsSmallAndReadable(t *testing.T) {
	for _, s := range sources(t) {
		if s.test() || s.generated() || s.below("examples", "integration", "internal/testing/storetest") {
			continue
		}
		for i, line := range s.lines {
			most := longestCode
			if strings.HasPrefix(strings.TrimSpace(line), "//") {
				most = longestComment
			}
			if n := utf8.RuneCountInString(line); n > most {
				t.Errorf("%s:%d has %d characters; %d is the most", s.path, i+1, n, most)
			}
		}
		ast.Inspect(s.ast, func(n ast.Node) bool {
			if n, ok := n.(*ast.FuncDecl); ok {
				if lines := s.set.Position(n.End()).Line - s.set.Position(n.Pos()).Line + 1; lines > longestFunc {
					t.Errorf("%s: %s has %d lines; %d is the most", s.at(n), n.Name.Name, lines, longestFunc)
				}
			}
			for _, x := range variables(n) {
				if id, ok := x.(*ast.Ident); ok && types.Universe.Lookup(id.Name) != nil {
					t.Errorf("%s: the variable %s hides a builtin", s.at(id), id.Name)
				}
			}
			return true
		})
	}
}

// variables returns the names of the variables, parameters and fields that a node declares.
func variables(n ast.Node) (all []ast.Expr) {
	var names []*ast.Ident
	switch n := n.(type) {
	case *ast.AssignStmt:
		if n.Tok == token.DEFINE {
			return n.Lhs
		}
	case *ast.RangeStmt:
		if n.Tok == token.DEFINE {
			return []ast.Expr{n.Key, n.Value}
		}
	case *ast.Field:
		names = n.Names
	case *ast.ValueSpec:
		names = n.Names
	}
	for _, id := range names {
		all = append(all, id)
	}
	return all
}

func TestNoSleepInTests(t *testing.T) {
	for _, s := range sources(t) {
		if !s.test() {
			continue
		}
		s.calls("time", func(name string, call *ast.CallExpr) {
			if name == "Sleep" {
				t.Errorf("%s sleeps: wait for what happens, or let testing/synctest move the clock", s.at(call))
			}
		})
	}
}

// The library speaks through its logger and its results.
func TestNoPrinting(t *testing.T) {
	for _, s := range sources(t) {
		if s.test() || s.command() || s.below("examples", "cmd", "integration") {
			continue
		}
		s.calls("fmt", func(name string, call *ast.CallExpr) {
			if strings.HasPrefix(name, "Print") {
				t.Errorf("%s prints", s.at(call))
			}
		})
	}
}

// calls visits the calls of a package's functions.
func (s source) calls(pkg string, visit func(name string, call *ast.CallExpr)) {
	ast.Inspect(s.ast, func(n ast.Node) bool {
		if call, ok := n.(*ast.CallExpr); ok {
			if sel, ok := call.Fun.(*ast.SelectorExpr); ok {
				if id, ok := sel.X.(*ast.Ident); ok && id.Name == pkg {
					visit(sel.Sel.Name, call)
				}
			}
		}
		return true
	})
}
