// Package defaults compares the defaults and flags of this code with those of the latest release. A
// changed default breaks the first promise, but the API does not show it, and many defaults matter
// only after a failure.
//
// Each package that applications import has a TestDefaultsOfTheLatestReleaseHold, if it has
// defaults. That test asks the code for its values, and calls List.Check. The release's list is
// testdata/defaults.txt of the package. Lines may be added. One that changes or goes needs an entry
// in package breaks. `make apidiff` prints the new lines, and `make release` records them.
package defaults

import (
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/testing/breaks"
)

const (
	// recordEnv is set if Check must record the list as that of a new release.
	recordEnv = "KOLKTEST_RECORD"
	file      = "testdata/defaults.txt"
	separator = " = "
)

// List has the defaults of one package. The zero value is an empty list.
type List struct{ lines []string }

// Add adds a value. Its name must stay the same in later releases, so use the names of the API.
func (l *List) Add(name string, value any) {
	text := fmt.Sprint(value)
	if text == "" {
		text = `""`
	}
	l.lines = append(l.lines, name+separator+text)
}

// AddFields adds the exported fields of a struct, and of the structs in it. It leaves out pointers,
// functions and interfaces, which have no value to print.
func (l *List) AddFields(name string, config any) {
	for field, value := range reflect.ValueOf(config).Fields() {
		if !field.IsExported() {
			continue
		}
		path := name + "." + field.Name
		switch kind := value.Kind(); {
		case kind == reflect.Pointer, kind == reflect.Func, kind == reflect.Interface:
		case kind == reflect.Struct:
			l.AddFields(path, value.Interface())
		case value.CanInt() && field.Type != reflect.TypeFor[time.Duration]():
			l.Add(path, value.Int()) // a String method that the type gets later must not change the line
		default:
			l.Add(path, value.Interface())
		}
	}
}

// Check fails the test for each line of the latest release that the list lacks, unless that break
// is intended. pkg is the name of the tested package.
func (l *List) Check(t testing.TB, pkg string) {
	t.Helper()
	if os.Getenv(recordEnv) != "" {
		err := os.WriteFile(file, []byte(strings.Join(slices.Sorted(slices.Values(l.lines)), "\n")+"\n"), 0o644)
		if err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	released := strings.Split(strings.TrimSpace(string(text)), "\n")
	breaks.Check(t, "default of "+pkg, l.changesSince(released))
	for _, line := range l.lines {
		if !slices.Contains(released, line) {
			t.Log("not released yet:", line)
		}
	}
}

// changesSince says, by name, what has become of each released line that the list lacks.
func (l *List) changesSince(released []string) map[string]string {
	present := make(map[string]string)
	for _, line := range l.lines {
		name, value, _ := strings.Cut(line, separator)
		present[name] = value
	}
	changes := make(map[string]string)
	for _, line := range released {
		name, was, _ := strings.Cut(line, separator)
		value, exists := present[name]
		switch {
		case !exists:
			changes[name] = line + ", and is gone"
		case value != was:
			changes[name] = line + ", and is now " + value
		}
	}
	return changes
}
