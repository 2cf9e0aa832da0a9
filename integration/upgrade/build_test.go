package upgrade

import (
	"crypto/sha256"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/integration/maven"
	"github.com/kolkstreams/kolk/internal/testing/everystate"
)

const root = "../.."

// commits has the full hash of each release: a server gives out a commit by no other name.
var commits = map[string]string{
	"098006a":  "098006a3fc23689f95c12ec64d9d416eadbe7adf",
	"96d1b14":  "96d1b14c677af1e7d152c3db14bf99a0fe57e6fa",
	"598abfd":  "598abfd1112113cd9b24b0f9dcaf65c268976e74",
	"0fb7daf8": "0fb7daf8c047c23c8b6245a7a7b56bf3a1b67ed1",
	"c69c8e81": "c69c8e813deb31f6fece54ec395beb54d8a41c5a",
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func command(dir, name string, args ...string) error {
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "GIT_TERMINAL_PROMPT=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%v: %w\n%s", cmd, err, out)
	}
	return nil
}

// buildMain builds the program against the working tree.
func buildMain(t *testing.T) string {
	binary := filepath.Join(t.TempDir(), everystate.Main)
	must(t, command(".", "go", "build", "-o", binary, "./program"))
	return binary
}

// buildRelease builds the program in a copy of a release, with that release's dependencies. The
// binary stays in KOLK_CACHE.
func buildRelease(t *testing.T, release string) string {
	files, sources := make(map[string][]byte), make(map[string]string)
	add := func(from, to string) {
		text, err := os.ReadFile(from)
		must(t, err)
		files[to] = text
		sources[to], err = filepath.Abs(from)
		must(t, err)
	}
	add("program/main.go", "program/main.go")
	add(root+"/internal/testing/everystate/topology.go", "internal/testing/everystate/topology.go")
	for _, r := range everystate.Releases[:slices.Index(everystate.Releases, release)+1] {
		for from, to := range map[string]string{root + "/internal/testing/everystate": "internal/testing/everystate",
			"program": "program"} {
			name := "/since_" + r + ".go"
			if _, err := os.Stat(from + name); err == nil {
				add(from+name, to+name)
			}
		}
	}
	cache, err := maven.CacheDir()
	must(t, err)
	hash := sha256.Sum256(fmt.Append(nil, runtime.Version(), runtime.GOOS, runtime.GOARCH, files))
	binary, err := filepath.Abs(filepath.Join(cache, "upgrade", fmt.Sprintf("%s-%x", release, hash[:6])))
	must(t, err)
	if _, err := os.Stat(binary); err == nil {
		return binary
	}
	dir := filepath.Join(filepath.Dir(binary), commits[release])
	checkOut(t, commits[release], dir)
	overlay := filepath.Join(t.TempDir(), "overlay.json")
	text, err := json.Marshal(map[string]any{"Replace": sources})
	must(t, err)
	must(t, os.WriteFile(overlay, text, 0o644))
	unfinished := fmt.Sprint(binary, ".", os.Getpid())
	must(t, command(dir, "go", "build", "-buildvcs=false", quickCompile, "-ldflags=-w", "-overlay", overlay,
		"-o", unfinished, "./program"))
	must(t, os.Rename(unfinished, binary))
	return binary
}

// quickCompile turns optimisations off for the release's own packages. The others keep their flags,
// so those that main has too come from the build cache.
const quickCompile = "-gcflags=github.com/kolkstreams/kolk/...=-N -l -dwarf=false"

// buildOf returns the release of a binary, or everystate.Main.
func buildOf(binary string) string {
	build, _, _ := strings.Cut(filepath.Base(binary), "-")
	return build
}

// checkOut creates a directory with the files of a commit, unless it exists. The build cache goes by
// paths, so a change of the program then does not compile the release again.
func checkOut(t *testing.T, commit, dir string) {
	if _, err := os.Stat(dir); err == nil {
		return
	}
	if command(root, "git", "cat-file", "-e", commit) != nil {
		if err := command(root, "git", "fetch", "origin", commit); err != nil {
			t.Fatalf("this clone lacks the release %s; run: git fetch --unshallow origin\n%v", commit, err)
		}
	}
	archive, unfinished := filepath.Join(t.TempDir(), "release.tar"), fmt.Sprint(dir, ".", os.Getpid())
	must(t, command(root, "git", "archive", "-o", archive, commit))
	must(t, os.MkdirAll(unfinished, 0o755))
	must(t, command(unfinished, "tar", "-xf", archive))
	err := os.Rename(unfinished, dir)
	if errors.Is(err, fs.ErrExist) { // another process was first
		err = os.RemoveAll(unfinished)
	}
	must(t, err)
}
