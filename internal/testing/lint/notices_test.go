package lint

import (
	"fmt"
	"go/ast"
	"go/types"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/notice"
)

// kindless returns the places where a file makes a notice without a kind.
func kindless(s source) (found []string) {
	isNotice := func(e ast.Expr) bool { return e != nil && types.ExprString(e) == "notice.Notice" }
	check := func(e ast.Expr) {
		if kv, ok := e.(*ast.KeyValueExpr); ok {
			e = kv.Value
		}
		if lit, ok := e.(*ast.CompositeLit); ok && !slices.ContainsFunc(lit.Elts, func(e ast.Expr) bool {
			kv, ok := e.(*ast.KeyValueExpr)
			return ok && types.ExprString(kv.Key) == "Kind"
		}) {
			found = append(found, s.at(lit))
		}
	}
	for n := range ast.Preorder(s.ast) {
		switch n := n.(type) {
		case *ast.ValueSpec:
			if isNotice(n.Type) {
				found = append(found, s.at(n))
			}
		case *ast.CompositeLit:
			if isNotice(n.Type) {
				check(n)
			} else if n.Type != nil && strings.HasSuffix(types.ExprString(n.Type), "]notice.Notice") {
				for _, e := range n.Elts {
					check(e)
				}
			}
		case *ast.FuncDecl: // a named result begins without a kind
			if n.Type.Results == nil {
				continue
			}
			for _, f := range n.Type.Results.List {
				text := strings.Join(s.lines[s.set.Position(n.Pos()).Line:s.set.Position(n.End()).Line], "\n")
				if isNotice(f.Type) && len(f.Names) > 0 && !strings.Contains(text, "Kind") {
					found = append(found, s.at(f))
				}
			}
		}
	}
	return found
}

func TestEachNoticeHasAKind(t *testing.T) {
	for _, s := range sources(t) {
		for _, at := range kindless(s) {
			if !s.test() {
				t.Errorf("%s: a notice has no Kind; take one from internal/notice/kinds.go, or call notice.End", at)
			}
		}
	}
}

func TestKindlessNoticesAreFound(t *testing.T) {
	s := parsed(t, "p/p.go", `package p
var a = notice.Notice{Subject: "a"}
var b = []notice.Notice{{Subject: "b"}, {Kind: notice.Hang}, notice.End("b")}
var c notice.Notice
func d() (n notice.Notice) {
	return n
}
var e = &notice.Notice{Kind: notice.Hang}
`)
	if got := kindless(s); len(got) != 4 {
		t.Errorf("found %v, want a, the first of b, c and d", got)
	}
}

// kindComment splits the comment of a kind into meaning, subjects and page.
var kindComment = regexp.MustCompile(`^(.+) Subject: (.+?)(?: See: (\S+))?$`)

// The page has the table of kinds, and the table has no kind that nothing makes.
func TestNoticesPageFitsTheKinds(t *testing.T) {
	const page, mark, table = "docs/notices.md", "-update -->\n", "internal/notice/kinds.go"
	var makers strings.Builder
	for _, s := range sources(t) {
		if !s.test() && s.dir() != "internal/tools/overview" {
			makers.WriteString(strings.Join(s.lines, "\n"))
		}
	}
	want, names := "", map[string]bool{}
	for _, d := range parsed(t, table, read(t, table)).ast.Decls {
		group := d.(*ast.GenDecl)
		want += fmt.Sprintf("\n## %s\n\n| Kind | Severity | Wrong results | Command | Subject, for example | Meaning |\n|---|---|---|---|---|---|\n",
			strings.TrimSuffix(group.Doc.Text(), ".\n"))
		for _, spec := range group.Specs {
			kind := spec.(*ast.ValueSpec)
			var args []string
			for _, arg := range kind.Values[0].(*ast.CallExpr).Args {
				args = append(args, strings.ToLower(strings.Trim(types.ExprString(arg), `"`)))
			}
			m := kindComment.FindStringSubmatch(strings.Join(strings.Fields(kind.Doc.Text()), " "))
			if m == nil || names[args[0]] {
				t.Fatalf("kind %s needs a name of its own, and a comment with its meaning and `Subject:`", kind.Names[0])
			}
			names[args[0]] = true
			if !regexp.MustCompile(`notice\.` + kind.Names[0].Name + `\b`).MatchString(makers.String()) {
				t.Errorf("nothing makes a notice of the kind %s; remove it", kind.Names[0])
			}
			command := ""
			if len(args) > 2 {
				command = "`" + strings.Join(args[2:], " ") + "`"
			}
			if m[3] != "" {
				m[1] += " [Details](" + m[3] + ")"
			}
			isWrong := ""
			if k := notice.Kind(args[0]); k.ShowsWrongResults() {
				isWrong = "seen"
			} else if k.MeansWrongResults() {
				isWrong = "possible"
			}
			want += fmt.Sprintf("| `%s` | %s | %s | %s | %s | %s |\n", args[0], args[1], isWrong, command, m[2], m[1])
		}
	}
	head, got, ok := strings.Cut(read(t, page), mark)
	switch {
	case !ok:
		t.Errorf("%s has no comment that ends in %q", page, mark)
	case *update:
		if err := os.WriteFile(page, []byte(head+mark+want), 0o644); err != nil {
			t.Fatal(err)
		}
	case got != want:
		t.Errorf("%s does not fit %s; run: go test ./internal/testing/lint -run Notice -update", page, table)
	}
}

func TestNoticesAreDescribedInTheTermsOfTheField(t *testing.T) {
	own := regexp.MustCompile(`\b(verbs?|nudge|behind|quiet|under way|goes on)\b`)
	for line := range strings.Lines(read(t, "internal/notice/kinds.go")) {
		comment, isComment := strings.CutPrefix(strings.TrimSpace(line), "//")
		if word := own.FindString(comment); isComment && word != "" {
			t.Errorf("%q is not the term of the field: %s", word, line)
		}
	}
}
