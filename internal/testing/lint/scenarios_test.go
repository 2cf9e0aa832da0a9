package lint

import (
	"go/build/constraint"
	"maps"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// scenarios is the build tag of what the quick tests leave out.
const scenarios = "scenarios"

// quickAnyway are the internal packages that stay in the quick tests although their tests import
// topology or kolk. They compare pages with the code, and compile in seconds.
const quickAnyway = "internal/testing/lint internal/tools/setup"

// isScenario reports whether a file is built only with the tag.
func (s source) isScenario() bool {
	expr, err := constraint.Parse(s.lines[0])
	return err == nil && strings.Contains(expr.String(), scenarios) &&
		!expr.Eval(func(tag string) bool { return tag != scenarios })
}

// testFiles returns the test files of the library with the tag and without it, by directory.
func testFiles(t *testing.T) (tagged, plain map[string][]string) {
	t.Helper()
	tagged, plain = make(map[string][]string), make(map[string][]string)
	for _, s := range sources(t) {
		switch {
		case !s.test() || s.below("examples", "integration"):
		case s.isScenario():
			tagged[s.dir()] = append(tagged[s.dir()], s.path)
		default:
			plain[s.dir()] = append(plain[s.dir()], s.path)
		}
	}
	return tagged, plain
}

func TestPackagesAreScenariosAsAWholeOrQuick(t *testing.T) {
	compilesOperators := func(imported string) bool {
		return permits(short(imported), ". topology internal/testing/apptest internal/testing/everystate")
	}
	tagged, plain := testFiles(t)
	for _, p := range list(t, ".") {
		isPublic := !strings.HasPrefix(p.name, "internal/")
		mayBeQuick := isPublic || permits(p.name, quickAnyway) || !slices.ContainsFunc(p.tests, compilesOperators)
		switch {
		case isPublic && tagged[p.name] != nil:
			t.Errorf("the tests of a public package are quick tests; take the tag %s from %s", scenarios, tagged[p.name])
		case plain[p.name] == nil:
		case tagged[p.name] != nil:
			t.Errorf("like the other tests of their package, %s must begin with //go:build %s", plain[p.name], scenarios)
		case !mayBeQuick:
			t.Errorf("the tests of %s are slow to compile; begin each file with //go:build %s", p.name, scenarios)
		}
	}
}

// goTest matches a command, with the directory in which it runs if it changes there.
var goTest = regexp.MustCompile("(?:cd (\\S+) && )?go test ([^`\"\n]*)")

// Without the tag, "go test" finds no test in a package of scenarios, and passes.
func TestCommandsThatTestScenariosHaveTheTag(t *testing.T) {
	scripts, err := filepath.Glob(".ci/*")
	if err != nil {
		t.Fatal(err)
	}
	texts := make(map[string]string)
	for _, file := range slices.Concat(pages(t), scripts, []string{"Makefile", ".github/workflows/ci.yml"}) {
		texts[file] = read(t, file)
	}
	for _, s := range sources(t) {
		text := strings.Join(s.lines, "\n")
		if strings.Contains(text, "go test") {
			texts[s.path] = text
		}
	}
	delete(texts, "CHANGELOG.md")
	tagged, _ := testFiles(t)
	for _, file := range slices.Sorted(maps.Keys(texts)) {
		for _, m := range goTest.FindAllStringSubmatch(texts[file], -1) {
			command, dir, arguments := m[0], m[1], m[2]
			namesScenarios := slices.ContainsFunc(strings.Fields(arguments), func(argument string) bool {
				return tagged[path.Join(dir, argument)] != nil
			})
			if (namesScenarios || tagged[dir] != nil) && !setsTheTag.MatchString(arguments) {
				t.Errorf("%s has a command that runs no test without -tags %s: %s", file, scenarios, command)
			}
		}
	}
}

var setsTheTag = regexp.MustCompile(`tags[ =]\S*` + scenarios)

// These scripts name their packages with patterns and variables.
func TestScriptsThatCheckEverythingHaveTheTag(t *testing.T) {
	for script, line := range map[string]string{".ci/test": "-vet=off", ".ci/lint": "tags=", ".ci/fuzz": "go test"} {
		found := regexp.MustCompile(`(?m)^.*` + line + `.*$`).FindString(read(t, script))
		if !setsTheTag.MatchString(found) {
			t.Errorf("%s leaves out the packages with the tag %s: %q", script, scenarios, found)
		}
	}
}
