package lint

import (
	"flag"
	"fmt"
	"go/ast"
	"go/types"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the generated parts of pages")

// nodesOf returns the nodes of one type in a package, without its tests.
func nodesOf[N ast.Node](t *testing.T, dir string) (all []N) {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		for n := range ast.Preorder(parsed(t, path, read(t, path)).ast) {
			if n, ok := n.(N); ok {
				all = append(all, n)
			}
		}
	}
	return all
}

// pageIn finds the path of a page in a comment.
var pageIn = regexp.MustCompile(`docs/([a-z-]+\.md)`)

// fieldSections returns a section for each field of a struct, and of the structs in it.
func fieldSections(t *testing.T, structs map[string]*ast.StructType, name, prefix string) (text string) {
	t.Helper()
	for _, f := range structs[name].Fields.List {
		var names []string
		for _, n := range f.Names {
			if n.IsExported() {
				names = append(names, prefix+n.Name)
			}
		}
		if len(names) == 0 {
			continue
		}
		if f.Doc == nil {
			t.Errorf("Config.%s needs a comment above it", names[0])
		}
		kind, comment := types.ExprString(f.Type), strings.ReplaceAll(f.Doc.Text(), "<", `\<`)
		text += fmt.Sprintf("\n##%s %s\n\n`%s`. %s", strings.Repeat("#", strings.Count(prefix, ".")),
			strings.Join(names, ", "), kind, pageIn.ReplaceAllString(comment, "[$1]($1)"))
		if structs[kind] != nil {
			text += fieldSections(t, structs, kind, names[0]+".")
		}
	}
	return text
}

func TestConfigurationPageFitsConfig(t *testing.T) {
	const page, mark = "docs/configuration.md", "-update -->\n"
	structs := map[string]*ast.StructType{}
	for _, spec := range nodesOf[*ast.TypeSpec](t, ".") {
		structs[spec.Name.Name], _ = spec.Type.(*ast.StructType)
	}
	want := fieldSections(t, structs, "Config", "")
	head, got, ok := strings.Cut(read(t, page), mark)
	switch {
	case !ok:
		t.Errorf("%s has no comment that ends in %q", page, mark)
	case *update:
		if err := os.WriteFile(page, []byte(head+mark+want), 0o644); err != nil {
			t.Fatal(err)
		}
	case got != want:
		t.Errorf("%s does not fit Config; run: go test ./internal/testing/lint -run Configuration -update", page)
	}
}

// errorsPageLists compares names with the rows in a section of docs/errors.md. Only rows whose second
// cell begins with second count.
func errorsPageLists(t *testing.T, section, second string, want []string) {
	t.Helper()
	_, text, _ := strings.Cut(read(t, "docs/errors.md"), "# "+section+"\n")
	text, _, _ = strings.Cut(text, "\n#")
	var got []string
	for _, m := range regexp.MustCompile("(?m)^\\| `([^`]+)` \\| "+second).FindAllStringSubmatch(text, -1) {
		got = append(got, m[1])
	}
	slices.Sort(got)
	slices.Sort(want)
	if want = slices.Compact(want); len(want) == 0 || !slices.Equal(got, want) {
		t.Errorf("docs/errors.md lists under %q\n%v, but the code has\n%v", section, got, want)
	}
}

// literalsIn returns the literals below a node, without their quotes.
func literalsIn(root ast.Node) (all []string) {
	for n := range ast.Preorder(root) {
		if l, ok := n.(*ast.BasicLit); ok {
			all = append(all, strings.Trim(l.Value, `"`))
		}
	}
	return all
}

func TestErrorsPageListsDropReasons(t *testing.T) {
	var reasons, kept []string
	for _, v := range nodesOf[*ast.ValueSpec](t, "processor") {
		if kind, ok := v.Type.(*ast.Ident); ok && kind.Name == "Reason" {
			reasons = append(reasons, literalsIn(v)...)
		}
	}
	for _, v := range nodesOf[*ast.ValueSpec](t, "internal/engine/graph") {
		if v.Names[0].Name == "Kept" {
			kept = literalsIn(v)
		}
	}
	errorsPageLists(t, "Reasons", "", reasons)
	errorsPageLists(t, "Reasons", "yes", kept)
}

func TestHelpListsDeadLetterHeaders(t *testing.T) {
	header := regexp.MustCompile(`^"((?:__streams\.errors|kolk)\.[a-z._-]+)"$`)
	var headers []string
	var literals []*ast.BasicLit
	for _, dir := range []string{"", "/input", "/current", "/drops"} {
		literals = append(literals, nodesOf[*ast.BasicLit](t, "internal/engine"+dir)...)
	}
	for _, l := range literals {
		inNoLetter := []string{"kolk.erasure", "kolk.t", "kolk.event-time"}
		if m := header.FindStringSubmatch(l.Value); m != nil && !slices.Contains(inNoLetter, m[1]) {
			headers = append(headers, m[1])
		}
	}
	var got []string
	row := regexp.MustCompile(`(?m)^  ((?:__streams\.errors|kolk)\.\S+) `)
	for _, m := range row.FindAllStringSubmatch(read(t, "internal/tools/verbs/dlqhelp.go"), -1) {
		got = append(got, m[1])
	}
	slices.Sort(got)
	slices.Sort(headers)
	if headers = slices.Compact(headers); len(headers) == 0 || !slices.Equal(got, headers) {
		t.Errorf("the help of dlq lists the headers\n%v, but the code has\n%v", got, headers)
	}
}
