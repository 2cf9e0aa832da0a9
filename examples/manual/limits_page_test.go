package manual

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	limitEntry = regexp.MustCompile(`(?m)^### (.*)\n(?:\n<!-- test: (\w+) -->$)?`)
	limitTest  = regexp.MustCompile(`(?m)^func (TestLimit\w+)\(`)
)

// When a fix makes the test of a limit fail, delete both the test and its entry.
func TestEachListedLimitHasATestAndEachTestAnEntry(t *testing.T) {
	const page = "../../docs/limits.md"
	var tests []string
	for _, source := range readAll(t, "limits*_test.go") {
		for _, match := range limitTest.FindAllStringSubmatch(source, -1) {
			tests = append(tests, match[1])
		}
	}
	for _, entry := range limitEntry.FindAllStringSubmatch(readAll(t, page)[page], -1) {
		heading, test := entry[1], entry[2]
		i := slices.Index(tests, test)
		if i < 0 {
			t.Errorf("%q needs a test of its own: put <!-- test: TestLimit... --> under the heading (it has %q)",
				heading, test)
			continue
		}
		tests = slices.Delete(tests, i, i+1)
	}
	if len(tests) > 0 {
		t.Errorf("%s has no entry for %s", page, strings.Join(tests, ", "))
	}
}
