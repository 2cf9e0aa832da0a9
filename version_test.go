package kolk_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk"
)

// changelogTitle returns the title that the newest section of CHANGELOG.md must have.
func changelogTitle(version string) string {
	if strings.HasSuffix(version, "-dev") {
		return "Unreleased"
	}
	return version
}

func TestChangelogBeginsWithTheVersion(t *testing.T) {
	if !regexp.MustCompile(`^\d+\.\d+\.\d+(-dev)?$`).MatchString(kolk.Version) {
		t.Errorf("Version is %q, want a form such as 1.2.3 or 1.2.3-dev", kolk.Version)
	}
	text, err := os.ReadFile("CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}
	title := regexp.MustCompile(`(?m)^## (\S+)`).FindSubmatch(text)
	if title == nil {
		t.Fatal("CHANGELOG.md has no section")
	}
	if want := changelogTitle(kolk.Version); string(title[1]) != want {
		t.Errorf("the newest section of CHANGELOG.md is %q, want %q for version %s", title[1], want, kolk.Version)
	}
}

func TestEachReleaseHasItsCommit(t *testing.T) {
	find := func(path, pattern string) (numbers []string) {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(string(text), -1) {
			if m[1] != kolk.Version { // the commit of a release cannot name itself
				numbers = append(numbers, m[1])
			}
		}
		return numbers
	}
	want := find("CHANGELOG.md", `(?m)^## (\d+\.\d+\.\d+)`)
	got := find("docs/upgrading.md", `(?m)^\| (\d+\.\d+\.\d+)[^|]*\| [0-9a-f]{7,} \|`)
	// The table goes further back: the state of every release still opens.
	if len(want) == 0 || len(got) < len(want) || !slices.Equal(got[:len(want)], want) {
		t.Errorf("docs/upgrading.md has commits for %v, and CHANGELOG.md has the releases %v", got, want)
	}
	if next := strings.TrimSuffix(kolk.Version, "-dev"); slices.Contains(want, next) {
		t.Errorf("Version is %s, but %s is released", kolk.Version, next)
	}
}
