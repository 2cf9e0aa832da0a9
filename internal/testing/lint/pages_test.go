package lint

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.FromSlash(path))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// code is a block of Go in a page.
var code = regexp.MustCompile("(?ms)^```go\n(.*?)^```$")

// pages returns all pages of the documentation.
func pages(t *testing.T) []string {
	t.Helper()
	docs, err := filepath.Glob("docs/*.md")
	if err != nil || len(docs) < 5 {
		t.Fatalf("%d pages, %v", len(docs), err)
	}
	return append(docs, "README.md", "DESIGN.md", "CONTRIBUTING.md", "CHANGELOG.md", "SECURITY.md",
		"examples/README.md", "internal/stored-formats.md", "internal/savepoint-format.md",
		"internal/testing/README.md", "internal/testing/lint/README.md", "internal/testing/simulator/README.md",
		"integration/README.md", "integration/drills/README.md")
}

// unindented returns a text without tabs at the beginnings of its lines.
func unindented(text string) string { return regexp.MustCompile("(?m)^\t+").ReplaceAllString(text, "") }

// codeIn returns all Go code below a directory, unindented.
func codeIn(t *testing.T, dir string) string {
	t.Helper()
	var sources strings.Builder
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && filepath.Ext(path) == ".go" {
			sources.WriteString(read(t, path))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return unindented(sources.String())
}

// What the pages show must be what compiles and is tested: the program of the first page as it is,
// everything else as a part of an example. `make tutorial` compiles the tutorial from its page.
func TestPagesShowExamples(t *testing.T) {
	blocks := code.FindAllStringSubmatch(read(t, "README.md"), -1)
	if len(blocks) == 0 || blocks[0][1] != read(t, "examples/wordcount/main.go") {
		t.Error("README.md does not begin with examples/wordcount/main.go: copy it there")
	}
	examples := codeIn(t, "examples")
	for _, page := range pages(t) {
		for _, b := range code.FindAllStringSubmatch(read(t, page), -1) {
			if page != "docs/tutorial.md" && !strings.Contains(examples, unindented(b[1])) {
				t.Errorf("%s shows what is in no example:\n%s", page, b[1])
			}
		}
	}
}

func TestIndexListsEachPageOnce(t *testing.T) {
	index := read(t, "docs/README.md")
	for _, page := range pages(t) {
		name, ok := strings.CutPrefix(page, "docs/")
		want := 1
		if name == "README.md" {
			want = 0
		}
		if n := strings.Count(index, "("+name); ok && n != want {
			t.Errorf("docs/README.md has %d links to %s, want %d", n, name, want)
		}
	}
}

// Nobody finds an example that is on no list.
func TestReadmeListsExamples(t *testing.T) {
	programs, err := filepath.Glob("examples/*/main.go")
	if err != nil || len(programs) < 12 {
		t.Fatalf("%d examples, %v", len(programs), err)
	}
	list := read(t, "examples/README.md")
	for _, p := range programs {
		if link := "(" + filepath.Base(filepath.Dir(p)) + ")"; !strings.Contains(list, link) {
			t.Errorf("examples/README.md has no link %s", link)
		}
	}
}
