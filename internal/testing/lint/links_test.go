package lint

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	fence        = regexp.MustCompile("(?ms)^ *```.*?^ *```$")
	inlineCode   = regexp.MustCompile("`[^`\n]*`")
	heading      = regexp.MustCompile(`(?m)^#+ (.*)$`)
	notInAnchor  = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
	markdownLink = regexp.MustCompile(`\]\(([^)#:]*)(#[^)]*)?\)`)
	// printedLink is how messages, comments and alerts name a page.
	printedLink = regexp.MustCompile(`docs/[\w-]+\.md(#[\w-]+)?`)
)

// hasSection reports whether a page has the section of an anchor, such as "#old-records".
func hasSection(page, anchor string) bool {
	return slices.ContainsFunc(heading.FindAllStringSubmatch(fence.ReplaceAllString(page, ""), -1), func(h []string) bool {
		name := notInAnchor.ReplaceAllString(strings.ToLower(h[1]), "")
		return "#"+strings.ReplaceAll(name, " ", "-") == anchor
	})
}

// linkFault says why a link from the root of the repository leads nowhere, or returns "".
func linkFault(t *testing.T, link string) string {
	t.Helper()
	file, section, hasAnchor := strings.Cut(link, "#")
	if _, err := os.Stat(filepath.FromSlash(file)); err != nil {
		return "there is no such file"
	}
	if hasAnchor && !hasSection(read(t, file), "#"+section) {
		return "there is no such section"
	}
	return ""
}

func TestLinksLeadSomewhere(t *testing.T) {
	for _, page := range pages(t) {
		// For[T](x) in code is no link.
		text := inlineCode.ReplaceAllString(fence.ReplaceAllString(read(t, page), ""), "")
		for _, m := range markdownLink.FindAllStringSubmatch(text, -1) {
			target := page
			if m[1] != "" {
				target = path.Join(path.Dir(filepath.ToSlash(page)), m[1])
			}
			if fault := linkFault(t, target+m[2]); fault != "" {
				t.Errorf("%s links to %s%s, and %s", page, m[1], m[2], fault)
			}
		}
	}
}

func TestLinksInCodeLeadSomewhere(t *testing.T) {
	texts := make(map[string]string)
	for _, s := range sources(t) {
		if s.dir() != "internal/testing/lint" { // these tests have broken links on purpose
			texts[s.path] = strings.Join(s.lines, "\n")
		}
	}
	deployed, err := filepath.Glob("deploy/*/*.*")
	if err != nil || len(deployed) == 0 {
		t.Fatalf("no files in deploy/: %v", err)
	}
	for _, file := range append(deployed, "deploy/Dockerfile") {
		texts[file] = read(t, file)
	}
	for file, text := range texts {
		for _, link := range printedLink.FindAllString(text, -1) {
			if fault := linkFault(t, link); fault != "" {
				t.Errorf("%s links to %s, and %s", file, link, fault)
			}
		}
	}
}

func TestBrokenLinksAreFound(t *testing.T) {
	for link, want := range map[string]string{
		"docs/reset.md":                  "",
		"docs/recovery.md#deleted-input": "",
		"docs/reset.md#missing":          "there is no such section",
		"docs/missing.md":                "there is no such file",
	} {
		if got := linkFault(t, link); got != want {
			t.Errorf("%s: got %q, want %q", link, got, want)
		}
	}
	if hasSection("```\n# a comment\n```\n", "#a-comment") {
		t.Error("a comment in a shell block counts as a heading")
	}
}
