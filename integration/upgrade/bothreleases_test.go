package upgrade

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/testing/release"
)

// runRecommendedForms runs package bothreleases with 0.4.0. "make test" runs it with main.
func runRecommendedForms(t *testing.T) {
	const dir = "internal/testing/bothreleases"
	paths, err := filepath.Glob(filepath.Join(root, dir, "*.go"))
	must(t, err)
	files := make(map[string]string)
	for _, path := range paths {
		if name := filepath.Base(path); name != "tier_test.go" {
			files[filepath.Join(dir, name)] = path
		}
	}
	binary, err := release.Build("0fb7daf8", release.Program{Root: root, Files: files,
		Command: []string{"test", "-c", "-vet=off", "-tags=scenarios"}, Package: "./" + dir})
	must(t, err)
	out, err := exec.Command(binary, "-test.v").CombinedOutput()
	if err != nil || !strings.Contains(string(out), "--- PASS") {
		t.Errorf("%v\n%s", err, out)
	}
}
