//go:build drills

package release

import (
	"bytes"
	"encoding/json/v2"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/testing/breaks"
	"github.com/kolkstreams/kolk/internal/testing/release"
)

const module = "github.com/kolkstreams/kolk"

// The examples have every sample of the manual, so they stand for the programs that follow it.
func TestExamplesOfTheLatestRelease(t *testing.T) {
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	// The whole release, because some tests read its pages.
	dir := filepath.Join(t.TempDir(), "kolk")
	err = release.CheckOut(root, dir)
	if err != nil {
		t.Fatal(err)
	}
	examples := filepath.Join(dir, "examples")
	applyUpgradeSteps(t, examples)
	out, err := goIn(examples, "mod", "edit", "-replace", module+"="+root).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}

	out, err = goIn(examples, "test", "-mod=mod", "-vet=off", "-count=1", "-timeout=50m", "-json", "./...").Output()
	passed, failures := results(t, out)
	if passed == 0 || err != nil && len(failures) == 0 {
		t.Fatalf("%d tests have passed: %v\n%v", passed, err, failures)
	}
	t.Logf("%d passed, %d failed", passed, len(failures))
	breaks.Check(t, "example", failures)
}

// callsOrdered finds the calls of Builder.Ordered. Their builders are of New, which now is NewStrict,
// so the changelog's step comes down to leaving them out. The builder may have no other use.
var callsOrdered = regexp.MustCompile(`(\w+)\.Ordered\(\)`)

// applyUpgradeSteps makes the changes without which a package would not compile, and so run no test.
func applyUpgradeSteps(t *testing.T, examples string) {
	t.Helper()
	changed := 0
	err := filepath.WalkDir(examples, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".go" {
			return err
		}
		source, err := os.ReadFile(path)
		if err != nil || !callsOrdered.Match(source) {
			return err
		}
		changed++
		return os.WriteFile(path, callsOrdered.ReplaceAll(source, []byte("_ = $1")), 0o600)
	})
	if err != nil {
		t.Fatal(err)
	}
	if changed == 0 {
		t.Error("no example of the latest release calls Ordered; delete that step here")
	}
}

func goIn(dir string, args ...string) *exec.Cmd {
	cmd := exec.Command("go", args...)
	cmd.Dir = dir
	return cmd
}

// results reads the output of "go test -json". It returns the output of each test that has not
// passed, by its package and name, and that of each package which does not compile, by its name.
func results(t *testing.T, out []byte) (passed int, failures map[string]string) {
	t.Helper()
	failures = make(map[string]string)
	for line := range bytes.Lines(out) {
		var event struct{ Action, Package, ImportPath, Test, Output string }
		err := json.Unmarshal(line, &event)
		if err != nil {
			t.Fatalf("%v: %s", err, line)
		}
		path, _, _ := strings.Cut(event.Package+event.ImportPath, " ")
		test, subtest, _ := strings.Cut(event.Test, "/")
		name := strings.TrimSpace(strings.TrimPrefix(path, module+"/examples/") + " " + test)
		switch {
		case event.Action == "build-output", event.Action == "output" && test != "":
			// A test counts as failed until it passes: after a panic or an exit, it may have no result.
			failures[name] += event.Output
		case event.Action == "pass" && test != "" && subtest == "":
			passed++
			delete(failures, name)
		case event.Action == "fail" && test == "" && !hasPackage(failures, name):
			failures[name] = "the package fails outside its tests"
		}
	}
	return passed, failures
}

func hasPackage(failures map[string]string, name string) bool {
	for failure := range failures {
		if of, _, _ := strings.Cut(failure, " "); strings.TrimSuffix(of, "_test") == name {
			return true
		}
	}
	return false
}
