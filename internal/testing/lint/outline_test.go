package lint

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// referencePages take their sections from the code, so the outline has only their names.
	referencePages = []string{"alerts.md", "benchmarks.md", "configuration.md", "flags.md", "metrics.md",
		"notices.md", "reconcile-reasons.md", "settings.md"}

	sectionTitle = regexp.MustCompile(`(?m)^## (.*)$`)
	// releaseNumber matches 0.6.0, and no part of the address 10.0.0.7.
	releaseNumber = regexp.MustCompile(`(^|[^\d.v])0\.\d+\.\d+\b`)
)

// manual returns README.md and the pages of docs/.
func manual(t *testing.T) []string {
	t.Helper()
	return slices.DeleteFunc(pages(t), func(page string) bool { return page != "README.md" && path.Dir(page) != "docs" })
}

func isGuide(page string) bool {
	return page != "docs/upgrading.md" && !slices.Contains(referencePages, path.Base(page))
}

func prose(t *testing.T, page string) string {
	t.Helper()
	return fence.ReplaceAllString(read(t, page), "")
}

// A manual grows by one reasonable section at a time. This makes each of them a decision.
func TestManualFollowsItsOutline(t *testing.T) {
	const file = "internal/testing/lint/testdata/outline.txt"
	var got []string
	for _, page := range manual(t) {
		got = append(got, page)
		if !isGuide(page) {
			continue
		}
		for _, m := range sectionTitle.FindAllStringSubmatch(prose(t, page), -1) {
			got = append(got, page+": "+m[1])
		}
	}
	want := strings.Split(strings.TrimSpace(read(t, file)), "\n")
	for _, line := range got {
		if !slices.Contains(want, line) {
			t.Errorf("%s lacks %q; a new page or section needs an issue that asks for it", file, line)
		}
	}
	for _, line := range want {
		if !slices.Contains(got, line) {
			t.Errorf("the manual no longer has %q; remove it from %s", line, file)
		}
	}
}

func TestGuidesNameNoRelease(t *testing.T) {
	for _, page := range manual(t) {
		if found := releaseNumber.FindString(prose(t, page)); found != "" && isGuide(page) {
			t.Errorf("%s names the release %s; move that fact to CHANGELOG.md or docs/upgrading.md", page, found)
		}
	}
}

func TestReleaseNumbersAreFound(t *testing.T) {
	for text, want := range map[string]bool{"since 0.6.0,": true, "0.5.0 did": true, "10.0.0.7:8080": false,
		"Kafka 4.3.1": false, "kolk@v0.0.0": false} {
		if got := releaseNumber.MatchString(text); got != want {
			t.Errorf("%q: got %v, want %v", text, got, want)
		}
	}
}
