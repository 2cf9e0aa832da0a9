package breaks

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var changeLine = regexp.MustCompile(`^(export|example|default of (kolk|cli|registry|sqlsink|topology|topologytest|window)): \S`)

// withoutStep returns the lines of a list that have no upgrade step in the newest section of a changelog.
func withoutStep(list, changelog string) (lines []string) {
	oneLine := func(text string) string { return strings.Join(strings.Fields(text), " ") }
	newest := oneLine(strings.Split(changelog, "\n## ")[1])
	hasStep := false
	for line := range strings.Lines(list) {
		line = oneLine(line)
		step, isStep := strings.CutPrefix(line, "step: ")
		if isStep || line == "" {
			hasStep = isStep && strings.Contains(newest, step)
		}
		if line != "" && !(hasStep && (isStep || changeLine.MatchString(line))) {
			lines = append(lines, line)
		}
	}
	return lines
}

func TestEachBreakHasItsStepInTheChangelog(t *testing.T) {
	changelog, err := os.ReadFile("../../../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range withoutStep(listed, string(changelog)) {
		t.Errorf("%s has %q, which is no change below a step that the newest section of CHANGELOG.md has", path, line)
	}
}

func TestBreaksWithoutAStepAreFound(t *testing.T) {
	const changelog = "# Changelog\n\n## Unreleased\n\n- F is gone. Call\n  G.\n\n## 1.0.0\n\n- Set X.\n"
	const list = "step: Call G.\nexport: p.F\nexprot: p.E\n\nexport: p.H\n\nstep: Set X.\ndefault of kolk: X\n"
	want := []string{"exprot: p.E", "export: p.H", "step: Set X.", "default of kolk: X"}
	if got := withoutStep(list, changelog); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestOnlyTheListedChangesPass(t *testing.T) {
	const list = "step: Call G.\nexport: p.F\ndefault of kolk: p.H\n"
	for name, c := range map[string]struct {
		changes map[string]string
		want    string
	}{
		"listed":          {map[string]string{"p.F": ""}, ""},
		"of another kind": {map[string]string{"p.F": "", "p.H": ""}, `add "export: p.H"`},
		"undone":          {nil, `"export: p.F" is no break`},
	} {
		got := strings.Join(compare(list, "export", c.changes), "\n")
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
