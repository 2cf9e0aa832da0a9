package upgrade

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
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

// buildRelease builds the program with a release.
func buildRelease(t *testing.T, name string) string {
	const state = "internal/testing/everystate"
	files := map[string]string{"program/main.go": "program/main.go", state + "/topology.go": root + "/" + state + "/topology.go"}
	for _, r := range everystate.Releases[:slices.Index(everystate.Releases, name)+1] {
		for to, from := range map[string]string{state: root + "/" + state, "program": "program"} {
			file := "/since_" + r + ".go"
			if _, err := os.Stat(from + file); err == nil {
				files[to+file] = from + file
			}
		}
	}
	binary, err := release.Build(name, release.Program{Root: root, Files: files, Command: []string{"build"}, Package: "./program"})
	must(t, err)
	return binary
}

// buildOf returns the release of a binary, or everystate.Main.
func buildOf(binary string) string {
	build, _, _ := strings.Cut(filepath.Base(binary), "-")
	return build
}
