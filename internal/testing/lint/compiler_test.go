//go:build compiler

package lint

import (
	"os/exec"
	"strings"
	"testing"
)

// compiled returns the names of the functions in the archive of a package in topology/testdata.
func compiled(t *testing.T, pkg string) (names []string) {
	t.Helper()
	run := func(args ...string) string {
		out, err := exec.CommandContext(t.Context(), "go", args...).Output()
		if err != nil {
			t.Fatalf("go %v: %v", args, err)
		}
		return strings.TrimSpace(string(out))
	}
	archive := run("list", "-export", "-f", "{{.Export}}", "./topology/testdata/"+pkg)
	// "go tool nm" ignores GOFLAGS, and would compile the standard library once more.
	for line := range strings.Lines(run("run", "cmd/nm", archive)) {
		if f := strings.SplitN(strings.TrimSpace(line), " ", 3); len(f) == 3 && (f[1] == "T" || f[1] == "t") {
			names = append(names, f[2])
		}
	}
	return names
}

// The time to rebuild a user's package follows this number. Each bound leaves a few percent.
func TestProgramsCompileFewFunctions(t *testing.T) {
	for pkg, most := range map[string]int{"bare": 255, "lean": 1090, "joined": 1530} {
		names := compiled(t, pkg)
		if t.Logf("%s: %d functions", pkg, len(names)); len(names) > most {
			t.Errorf(`testdata/%s compiles %d functions, more than %d; see "Generic code" in go doc ./internal/operator`,
				pkg, len(names), most)
		}
	}
}

// This test guards against long compile times. Once, a method without a type parameter of its own
// brought windows, sessions and buffers along: 2,900 functions for each pair of types. Programs
// took half a minute to compile.
func TestProgramsCompileWhatTheyUse(t *testing.T) {
	functions := make(map[string]int)
	for _, full := range compiled(t, "lean") {
		name, _, _ := strings.Cut(full, "[")
		functions[strings.TrimPrefix(name, "github.com/kolkstreams/kolk/")]++
		if strings.Contains(name, "store.(*keyValue") && strings.Contains(full, "lean.order") {
			t.Errorf("a store of orders is compiled, and only counts are kept: %s", full)
		}
	}
	if functions["topology.Stream"] == 0 || functions["store.(*keyValue"] == 0 {
		t.Fatalf("what it uses is not there: %v", functions)
	}
	for _, part := range []string{"topology.WindowTable", "internal/operator.(*suppressor", "store.(*windows", "store.(*sessions", "store.(*timed", "store.timedView", "store.windowView", "store.sessionView"} {
		if n := functions[part]; n > 0 {
			t.Errorf("%d functions of %s are compiled, which it does not use", n, part)
		}
	}
}

// One call of text/template, or of reflect's Method with a variable, makes the linker keep every
// exported method. Programs are then a quarter larger, and link more slowly.
func TestLinkerDropsUnusedMethods(t *testing.T) {
	out, err := exec.CommandContext(t.Context(), "go", "build", "-o", t.TempDir(), "-ldflags=-w -dumpdep",
		"./topology/testdata/bare").CombinedOutput()
	if err != nil || !strings.Contains(string(out), "-> main.main") {
		t.Fatalf("go build lists no dependencies: %v\n%.2000s", err, out)
	}
	for line := range strings.Lines(string(out)) {
		if strings.Contains(line, "<ReflectMethod>") {
			t.Fatalf("a function finds methods by reflection: %s", line)
		}
	}
}

func TestTheCompilerSaysWhichOptionsFit(t *testing.T) {
	out, _ := exec.CommandContext(t.Context(), "go", "build", "./topology/testdata/misplaced").CombinedOutput()
	for _, advice := range []string{
		"use_only_Named_here__for_OnError_use_TryMapValues",
		"use_OnDrop_or_Named_here",
		"use_Partitions_Shared_or_HotKeys_here",
		"use_OnDrop_Named_or_a_store_option_here",
	} {
		if !strings.Contains(string(out), advice) {
			t.Errorf("the errors lack %s:\n%s", advice, out)
		}
	}
}

func TestDevIsLeftOutByItsTag(t *testing.T) {
	// -export compiles the packages.
	out, err := exec.Command("go", "list", "-tags", "kolk_nodev", "-deps", "-export", "./cli").CombinedOutput()
	if deps := string(out); err != nil || !strings.Contains(deps, "internal/tools/verbs") ||
		strings.Contains(deps, "fake") {
		t.Errorf("%v: %s", err, out)
	}
}
