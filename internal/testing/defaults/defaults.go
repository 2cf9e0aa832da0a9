// Package defaults compares the defaults and flags of this code with those of each release. A
// changed default breaks the first promise, but the API does not show it, and many defaults matter
// only after a failure.
//
// Each public package with defaults has a TestDefaultsOfEveryReleaseHold. That test asks the code
// for its values, and calls List.Check. The lists of the releases are in testdata/defaults of the
// package. As with the API, lines may be added, but no line of a release may change or go.
// `make apidiff` prints the new lines, and `make release` records them.
package defaults

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	// recordEnv names the release for which Check records the list.
	recordEnv = "KOLKTEST_RECORD"
	dir       = "testdata/defaults"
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

// Check fails the test for each line of a release that the list lacks.
func (l *List) Check(t testing.TB) {
	t.Helper()
	if release := os.Getenv(recordEnv); release != "" {
		err := l.record(release)
		if err != nil {
			t.Fatal(err)
		}
	}
	files, err := filepath.Glob(filepath.Join(dir, "*.txt"))
	if err != nil || len(files) == 0 {
		t.Fatalf("%s has no list of a release (%v); record one with %s=<release>", dir, err, recordEnv)
	}
	var released []string
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		lines := strings.Split(strings.TrimSpace(string(text)), "\n")
		released = append(released, lines...)
		for _, change := range l.changesSince(lines) {
			t.Errorf("programs of release %s depend on this; restore it:\n%s",
				strings.TrimSuffix(filepath.Base(file), ".txt"), change)
		}
	}
	for _, line := range l.lines {
		if !slices.Contains(released, line) {
			t.Log("not released yet:", line)
		}
	}
}

func (l *List) record(release string) error {
	err := os.MkdirAll(dir, 0o755)
	if err != nil {
		return err
	}
	text := strings.Join(slices.Sorted(slices.Values(l.lines)), "\n") + "\n"
	return os.WriteFile(filepath.Join(dir, release+".txt"), []byte(text), 0o644)
}

// changesSince returns each released line that the list lacks, and what has become of it.
func (l *List) changesSince(released []string) (changes []string) {
	present := make(map[string]string)
	for _, line := range l.lines {
		name, value, _ := strings.Cut(line, separator)
		present[name] = value
	}
	for _, line := range released {
		name, was, _ := strings.Cut(line, separator)
		value, exists := present[name]
		switch {
		case !exists:
			changes = append(changes, line+", and is gone")
		case value != was:
			changes = append(changes, line+", and is now "+value)
		}
	}
	return changes
}
