package tutorial

import (
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write the page's program to examples/tutorial")

// step is a command with its output, or else a file with its whole new text.
type step struct {
	line          int // of the block
	command, file string
	text          string
}

var (
	fenced   = regexp.MustCompile("(?ms)^```(\\w*)\n(.*?)^```$")
	fileName = regexp.MustCompile("`(\\w+\\.\\w+)`:\n\n$")
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// readPage returns the steps of the tutorial, and the files as they are at its end.
func readPage(t *testing.T) (steps []step, files map[string]string) {
	text, err := os.ReadFile("../../docs/tutorial.md")
	must(t, err)
	page, files := string(text), make(map[string]string)
	for _, at := range fenced.FindAllStringSubmatchIndex(page, -1) {
		before, language, body := page[:at[0]], page[at[2]:at[3]], page[at[4]:at[5]]
		line := strings.Count(before, "\n") + 1
		if language == "console" && strings.HasPrefix(body, "$ ") {
			for part := range strings.SplitSeq(body[2:], "\n$ ") {
				command, output, _ := strings.Cut(part, "\n")
				steps = append(steps, step{line: line, command: command, text: output})
			}
			continue
		}
		name := fileName.FindStringSubmatch(before)
		if name == nil {
			t.Fatalf("tutorial.md:%d: begin the block with a command, or end the sentence before it on a file", line)
		}
		if language == "diff" {
			body = patched(t, line, files[name[1]], body)
		}
		files[name[1]] = body
		steps = append(steps, step{line: line, file: name[1], text: body})
	}
	return steps, files
}

func patched(t *testing.T, line int, text, diff string) string {
	for hunk := range strings.SplitSeq(diff, "@@\n") {
		var from, to string
		for l := range strings.Lines(hunk) {
			if l[0] != '+' {
				from += l[1:]
			}
			if l[0] != '-' {
				to += l[1:]
			}
		}
		if n := strings.Count(text, from); n != 1 {
			t.Fatalf("tutorial.md:%d: the file has these lines %d times, want once:\n%s", line, n, from)
		}
		text = strings.Replace(text, from, to, 1)
	}
	return text
}

// squeezed returns a text without empty lines, and with single blanks between words.
func squeezed(text string) (out string) {
	for l := range strings.Lines(text) {
		if words := strings.Fields(l); len(words) > 0 {
			out += strings.Join(words, " ") + "\n"
		}
	}
	return out
}

func fits(got, shown string) bool {
	pattern := "^"
	for l := range strings.Lines(squeezed(shown)) {
		if l == "...\n" {
			pattern += `(.*\n)*`
		} else {
			pattern += strings.ReplaceAll(regexp.QuoteMeta(l), `\.\.\.`, ".*")
		}
	}
	return regexp.MustCompile(pattern + "$").MatchString(squeezed(got))
}

func TestOnlyDotsAndBlanksMayDiffer(t *testing.T) {
	for shown, want := range map[string]bool{
		"a 1\nb 2": true, "a ...\nb 2": true, "...\nb 2\n...": true,
		"": false, "a 1": false, "a ...": false, "a .\nb 2": false, "b 2\na 1": false, "...\nb 3": false,
	} {
		if got := fits("a \t1\n\nb 2\n", shown); got != want {
			t.Errorf("%q fits: %v, want %v", shown, got, want)
		}
	}
}

func TestPageEndsOnTheExample(t *testing.T) {
	const dir = "../../examples/tutorial"
	_, files := readPage(t)
	for name, want := range files {
		path := filepath.Join(dir, name)
		if *update {
			must(t, os.WriteFile(path, []byte(want), 0o644))
		}
		if got, err := os.ReadFile(path); string(got) != want {
			t.Errorf("%s differs from the page (%v): run go test ./tutorial -update", path, err)
		}
	}
	sources, err := filepath.Glob(dir + "/*.go")
	must(t, err)
	for _, path := range sources {
		if files[filepath.Base(path)] == "" {
			t.Errorf("%s is not in the page: delete it", path)
		}
	}
}
