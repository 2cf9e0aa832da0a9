package lint

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// testedGo returns the version of Go that the root go.mod names. It must have a patch number:
// without one, users get the first release of the series.
func testedGo(t *testing.T) string {
	t.Helper()
	m := regexp.MustCompile(`(?m)^go (\d+\.\d+\.\d+)$`).FindStringSubmatch(read(t, "go.mod"))
	if m == nil {
		t.Fatal("go.mod must name a version of Go with its patch number")
	}
	return m[1]
}

func TestModulesNameTheTestedGo(t *testing.T) {
	want := []string{"go " + testedGo(t)}
	for _, file := range []string{"go.mod", "examples/go.mod", "integration/go.mod"} {
		got := regexp.MustCompile(`(?m)^(go|toolchain) .*`).FindAllString(read(t, file), -1)
		if !slices.Equal(got, want) {
			t.Errorf("%s has %q, want %q", file, got, want)
		}
	}
}

// goVersion matches "Go 1.2", "go1.2.3" and "golang:1.2".
var goVersion = regexp.MustCompile(`\b(?:Go |go|golang:)(1\.\d+(?:\.\d+)?)`)

func TestPagesNameTheTestedGo(t *testing.T) {
	want := testedGo(t)
	for _, file := range []string{"README.md", "internal/testing/README.md", "docs/requirements.md", "docs/tutorial.md",
		"deploy/Dockerfile"} {
		found := goVersion.FindAllStringSubmatch(read(t, file), -1)
		if found == nil {
			t.Errorf("%s does not say that kolk needs Go %s", file, want)
		}
		for _, m := range found {
			if m[1] != want {
				t.Errorf("%s has %q, and go.mod has %s", file, m[0], want)
			}
		}
	}
}

func TestScriptsReadTheirGoFromTheModule(t *testing.T) {
	for _, file := range []string{"Makefile", ".ci/run", ".github/workflows/ci.yml"} {
		text := read(t, file)
		if goVersion.MatchString(text) || strings.Contains(text, "go-version:") {
			t.Errorf("%s chooses a version of Go; read it from go.mod", file)
		}
	}
}
