package manual

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	exampleFunc = regexp.MustCompile(`(?ms)^func (Example\w*)\(\) \{\n(.*?)^\t// Output:\n(.*?)^\}$`)
	indent      = regexp.MustCompile(`(?m)^\t+`)
	comment     = regexp.MustCompile(`(?m)^\t// ?`)
	// codeAndOutput is a block of Go, at most one line of prose, and a block of text.
	codeAndOutput = regexp.MustCompile("(?m)^```go\n((?:[^`\n].*\n|\n)*)```\n\n(?:[^`\n].*\n\n)?```text\n((?:[^`\n].*\n|\n)*)```$")
)

// A sample is code without indentation, and what it prints.
type sample struct{ code, output string }

// shows reports whether a page's sample is a part of an example, with all of its output.
func (s sample) shows(example sample) bool {
	return strings.Contains(example.code, s.code) && s.output == example.output
}

func readAll(t *testing.T, patterns ...string) map[string]string {
	t.Helper()
	texts := make(map[string]string)
	for _, pattern := range patterns {
		paths, err := filepath.Glob(pattern)
		if err != nil || len(paths) == 0 {
			t.Fatalf("no file matches %s: %v", pattern, err)
		}
		for _, path := range paths {
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			texts[filepath.ToSlash(path)] = string(text)
		}
	}
	return texts
}

// go test compares what an example prints with its comment. This test compares that comment with
// the page, so every output in the manual is real. "make tutorial" runs the tutorial.
func TestPagesShowWhatTheirExamplesPrint(t *testing.T) {
	var examples []sample
	for _, source := range readAll(t, "*_test.go", "../recipes/*_test.go") {
		for _, e := range exampleFunc.FindAllStringSubmatch(source, -1) {
			examples = append(examples, sample{indent.ReplaceAllString(e[2], ""), comment.ReplaceAllString(e[3], "")})
		}
	}
	for path, page := range readAll(t, "../../docs/*.md") {
		if filepath.Base(path) == "tutorial.md" {
			continue
		}
		shown := codeAndOutput.FindAllStringSubmatch(page, -1)
		if n := strings.Count(page, "```text\n"); n != len(shown) {
			t.Errorf("%s has %d blocks of text, and only %d follow their code", path, n, len(shown))
		}
		for _, s := range shown {
			if !slices.ContainsFunc(examples, sample{indent.ReplaceAllString(s[1], ""), s[2]}.shows) {
				t.Errorf("%s: no example has this code and this output:\n%s\n%s", path, s[1], s[2])
			}
		}
	}
}

// opensOtherwise names the pages that need a model, a diagnosis or a choice before their first
// example. All others have it in their opening, or in their first section.
var opensOtherwise = []string{"changing", "event_time", "hot_keys", "testing"}

// The examples of joins_test.go belong to docs/joins.md.
func TestPagesHaveExamplesFirst(t *testing.T) {
	for path, source := range readAll(t, "*_test.go") {
		if !exampleFunc.MatchString(source) {
			continue
		}
		subject := strings.TrimSuffix(path, "_test.go")
		name := "../../docs/" + strings.ReplaceAll(subject, "_", "-") + ".md"
		page := readAll(t, name)[name]
		before, _, hasOutput := strings.Cut(page, "```text\n")
		if !hasOutput {
			t.Errorf("%s shows no example of %s with its output", name, path)
		}
		if strings.Count(before, "\n## ") > 1 && !slices.Contains(opensOtherwise, subject) {
			t.Errorf("%s must show an example with its output before its second section", name)
		}
	}
}
