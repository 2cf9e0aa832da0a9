//go:build scenarios

package behaviour

import (
	"bytes"
	"context"
	"encoding/json/v2"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/testing/behaviour/programs"
	"github.com/kolkstreams/kolk/internal/testing/everystate"
	"github.com/kolkstreams/kolk/internal/testing/release"
)

const root = "../../.."

// A build is the path of a binary that answers requests.
type build string

// buildOf returns the programs as a release compiles them. everystate.Main stands for this code.
func buildOf(t *testing.T, name string) build {
	if name == everystate.Main {
		self, err := os.Executable()
		must(t, err)
		return build(self)
	}
	files := make(map[string]string)
	for _, pattern := range []string{"behaviour/child_test.go", "behaviour/programs/*.go", "catalog/*.go",
		"everystate/topology.go", "everystate/input.go", "everystate/steps.go", "everystate/since_96d1b14.go"} {
		paths, err := filepath.Glob(filepath.Join("..", pattern))
		must(t, err)
		for _, path := range paths {
			since, isSince := strings.CutPrefix(strings.TrimSuffix(filepath.Base(path), ".go"), "since_")
			isTooNew := isSince && everystate.IsBefore(name, since)
			isOtherTest := strings.HasSuffix(path, "_test.go") && strings.Contains(pattern, "*")
			if !isTooNew && !isOtherTest {
				files[filepath.Join("internal/testing/behaviour", path)] = path
			}
		}
	}
	binary, err := release.Build(name, release.Program{Root: root, Files: files,
		Command: []string{"test", "-c", "-vet=off", "-tags=scenarios,publicapi"}, Package: "./internal/testing/behaviour"})
	must(t, err)
	return build(binary)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// ask starts a process for a request. So no run leaves anything to the next, and a crash is seen.
func (b build) ask(ctx context.Context, q request, response any) error {
	text, err := json.Marshal(q)
	if err != nil {
		return err
	}
	const timeout = 3 * time.Minute // then the child prints its goroutines
	child := exec.CommandContext(ctx, string(b), "-test.run=^TestSeedGivesTheSameProgram$",
		fmt.Sprint("-test.timeout=", timeout), "-request="+string(text))
	// Parallel tests fill the CPUs, and small heaps would keep the collector busy.
	child.Env = slices.Concat(os.Environ(), []string{"GOMAXPROCS=1", "GOGC=400"})
	var stdout, stderr bytes.Buffer
	child.Stdout, child.Stderr = &stdout, &stderr
	if os.Getenv("KOLK_LOG") != "" {
		child.Stderr = os.Stderr
	}
	err = child.Run()
	if err != nil {
		return fmt.Errorf("%s: %w\n%.2000s\n%s", child, err, &stdout, &stderr)
	}
	return json.Unmarshal(stdout.Bytes(), response)
}

func (b build) list(t *testing.T, n int, firstSeed uint64) (all []programs.Description) {
	must(t, b.ask(t.Context(), request{Name: programs.Name{Seed: firstSeed}, Programs: n}, &all))
	return all
}

func (b build) describe(t *testing.T, name programs.Name) (d programs.Description) {
	must(t, b.ask(t.Context(), request{Name: name}, &d))
	return d
}

func (b build) run(t *testing.T, name programs.Name, attempt int) *programs.Outcome {
	t.Helper()
	dir := t.TempDir()
	defer os.RemoveAll(dir)
	outcome := new(programs.Outcome)
	must(t, b.ask(t.Context(), request{Name: name, Attempt: uint64(attempt), StateDir: dir}, outcome))
	return outcome
}
