package manual

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

var (
	example = regexp.MustCompile(`(?ms)^func Example_(\w+)\(\) \{\n(.*?)^\t// Output:\n(.*?)^\}$`)
	indent  = regexp.MustCompile(`(?m)^\t`)
	comment = regexp.MustCompile(`(?m)^\t// ?`)
	section = regexp.MustCompile(`(?m)^## .*`)
)

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// Example_joins belongs to docs/joins.md. go test compares its output with what it prints.
func TestPagesBeginWithTheirExampleAndEndOnLimits(t *testing.T) {
	source := read(t, "example_test.go")
	examples := example.FindAllStringSubmatch(source, -1)
	if want := strings.Count(source, "\nfunc Example"); want == 0 || len(examples) != want {
		t.Fatalf("%d of %d examples have the name of a page and an output", len(examples), want)
	}
	for _, e := range examples {
		t.Run(e[1], func(t *testing.T) {
			page := read(t, "../../docs/"+strings.ReplaceAll(e[1], "_", "-")+".md")
			program, output := indent.ReplaceAllString(e[2], ""), comment.ReplaceAllString(e[3], "")
			want := "```go\n" + program + "```\n\n```text\n" + output + "```\n"
			if opening, _, _ := strings.Cut(page, "\n## "); !strings.Contains(opening, want) {
				t.Errorf("before its first section, the page must have:\n%s", want)
			}
			if n := strings.Count(page, "```text\n"); n != 1 {
				t.Errorf("the page shows %d outputs, want only that of its example", n)
			}
			if all := section.FindAllString(page, -1); len(all) == 0 || all[len(all)-1] != "## Limits" {
				t.Errorf("the sections are %q, want Limits last", all)
			}
		})
	}
}
