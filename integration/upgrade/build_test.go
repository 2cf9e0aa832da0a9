package upgrade

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/testing/everystate"
	"github.com/kolkstreams/kolk/internal/testing/release"
)

const root = "../.."

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// buildMain builds the program against the working tree.
func buildMain(t *testing.T) string {
	binary := filepath.Join(t.TempDir(), everystate.Main)
	out, err := exec.Command("go", "build", "-o", binary, "./program").CombinedOutput()
	if err != nil {
		t.Fatalf("build the program: %v\n%s", err, out)
	}
	return binary
}

// buildRelease builds the program with the latest release.
func buildRelease(t *testing.T) string {
	const state = "internal/testing/everystate"
	files := map[string]string{state + "/builders.go": "testdata/builders.go"}
	for dir, pattern := range map[string]string{
		"program":          "program/*.go",
		state:              root + "/" + state + "/topology*.go",
		state + "/formats": root + "/" + state + "/formats/*.go",
	} {
		paths, err := filepath.Glob(pattern)
		must(t, err)
		for _, path := range paths {
			files[filepath.Join(dir, filepath.Base(path))] = path
		}
	}
	binary, err := release.Build(everystate.Latest,
		release.Program{Root: root, Files: files, Command: []string{"build"}, Package: "./program"})
	must(t, err)
	return binary
}

// buildOf returns the release of a binary, or everystate.Main.
func buildOf(binary string) string {
	build, _, _ := strings.Cut(filepath.Base(binary), "-")
	return build
}
