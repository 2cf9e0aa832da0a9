// Package breaks has the intended breaks of the first promise: what a program of the latest release
// may depend on, and this code no longer does. The checks of the API, of the defaults and flags,
// and of the release's examples fail for each change that breaks.txt lacks.
//
// That file has a paragraph for each break. Its first line quotes the upgrade step, which must be
// in the newest section of CHANGELOG.md. The others say what has changed, as the failed check
// prints it:
//
//	step: Take a savepoint in place of `pause --at`
//	export: kolk.App.PauseAt
//	default of cli: kolk pause --at
//	example: manual ExamplePauseAt
//
// List an example only if its program needs the step, or if it asserts a wrong result.
// `make release` empties the file.
package breaks

import (
	_ "embed" // for breaks.txt
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

const (
	path      = "internal/testing/breaks/breaks.txt"
	separator = ": "
)

//go:embed breaks.txt
var listed string

// Check fails the test unless the changes of a kind, such as "export", are exactly the listed ones.
// The keys of changes are names, and its values describe them.
func Check(t testing.TB, kind string, changes map[string]string) {
	t.Helper()
	for _, fault := range compare(listed, kind, changes) {
		t.Error(fault)
	}
}

func compare(list, kind string, changes map[string]string) (faults []string) {
	intended := entries(list, kind)
	for _, name := range slices.Sorted(maps.Keys(changes)) {
		if !slices.Contains(intended, name) {
			faults = append(faults, fmt.Sprintf("this breaks programs of the latest release:\n%s\n"+
				"Undo it, or give the upgrade step in CHANGELOG.md, and add %q to %s",
				changes[name], kind+separator+name, path))
		}
	}
	// A line that outlives its break would excuse the next change of that name.
	for _, name := range intended {
		if _, hasChanged := changes[name]; !hasChanged {
			faults = append(faults, fmt.Sprintf("%q is no break; delete it from %s", kind+separator+name, path))
		}
	}
	return faults
}

// entries returns the lines of a kind, without that.
func entries(list, kind string) (names []string) {
	for line := range strings.Lines(list) {
		name, isOfKind := strings.CutPrefix(strings.TrimSpace(line), kind+separator)
		if isOfKind {
			names = append(names, name)
		}
	}
	return names
}
