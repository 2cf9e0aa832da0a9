package main

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// Each target notes its run. A file makes it fail, and a pipe makes it hang.
const makefile = `a b c:
	@echo $@:$(SEED) >>runs
	@echo $@ >"$$TMPDIR/evidence"
	@test ! -e $@.fails
	@if test -p $@.hangs; then cat $@.hangs; fi
`

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newCampaign(t *testing.T) campaign {
	t.Chdir(t.TempDir())
	t.Setenv("TMPDIR", t.TempDir())
	must(t, os.WriteFile("Makefile", []byte(makefile), 0o644))
	return campaign{checks: []check{{"a", "a", true}, {"b", "b", true}, {"c", "c", true}}, dir: "results",
		source: "one", limit: time.Minute}
}

// expect runs a campaign, matches its output, and returns the targets that ran, with their seeds.
func expect(ctx context.Context, t *testing.T, c campaign, wantOK bool, pattern string) []string {
	t.Helper()
	must(t, os.WriteFile("runs", nil, 0o644))
	var out strings.Builder
	c.out = &out
	ok, err := c.run(ctx)
	must(t, err)
	if ok != wantOK || !regexp.MustCompile("(?s)"+pattern).MatchString(out.String()) {
		t.Fatalf("all passed: %v, want %v and %q:\n%s", ok, wantOK, pattern, &out)
	}
	text, err := os.ReadFile("runs")
	must(t, err)
	runs := strings.Fields(string(text))
	for _, run := range runs {
		if command := "make " + strings.Replace(run, ":", " SEED=", 1); !strings.Contains(out.String(), command+"\n") {
			t.Errorf("the table lacks %q:\n%s", command, &out)
		}
	}
	return runs
}

func TestFailureStopsNoOtherCheckAndIsRepeatedWithItsSeed(t *testing.T) {
	c := newCampaign(t)
	must(t, os.WriteFile("b.fails", nil, 0o644))
	first := expect(t.Context(), t, c, false, `b +FAILED +1 .*c +passed.*2 passed, 1 failed, 0 to do\n$`)
	must(t, os.Remove("b.fails"))
	c.source, c.keepsPasses = "two", true
	second := expect(t.Context(), t, c, true, `a +passed +0 +\w+ +one .*b +passed +1 +\w+ +two `)
	if !slices.Equal(second, first[1:2]) {
		t.Errorf("after %v, the second run has %v", first, second)
	}
}

func TestOnlyAFailedCheckKeepsItsTemporaryFiles(t *testing.T) {
	c := newCampaign(t)
	must(t, os.WriteFile("b.fails", nil, 0o644))
	expect(t.Context(), t, c, false, `2 passed, 1 failed`)
	kept, err := filepath.Glob(filepath.Join(os.TempDir(), "*", "evidence"))
	if err != nil || len(kept) != 1 {
		t.Fatalf("kept %v, %v", kept, err)
	}
	if text, err := os.ReadFile(kept[0]); string(text) != "b\n" {
		t.Errorf("kept the file of %q, %v", text, err)
	}
}

func TestInterruptedCampaignResumes(t *testing.T) {
	c := newCampaign(t)
	must(t, syscall.Mkfifo("b.hangs", 0o644))
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	go func() {
		pipe, _ := os.OpenFile("b.hangs", os.O_WRONLY, 0) // returns once b reads it
		defer pipe.Close()
		interrupt()
		<-t.Context().Done()
	}()
	first := expect(ctx, t, c, false, `b +interrupted +0 .*c +not run.*1 passed, 0 failed, 2 to do\n$`)
	must(t, os.Remove("b.hangs"))
	if second := expect(t.Context(), t, c, true, `3 passed`); len(second) != 2 || second[0] != first[1] {
		t.Errorf("after %v, the second run has %v", first, second)
	}
}

func TestCheckThatHangsFails(t *testing.T) {
	c := newCampaign(t)
	must(t, syscall.Mkfifo("a.hangs", 0o644))
	c.checks, c.limit = c.checks[:1], 50*time.Millisecond
	expect(t.Context(), t, c, false, `has not ended within 50ms.*a +FAILED`)
}

func TestPassCountsOnlyForItsSource(t *testing.T) {
	c := newCampaign(t)
	last := expect(t.Context(), t, c, true, `3 passed`)
	if again := expect(t.Context(), t, c, true, `3 passed`); len(again) > 0 {
		t.Errorf("%v ran again with the same source", again)
	}
	c.source = "two"
	for _, isNew := range []bool{false, true} {
		c.isNew = isNew
		runs := expect(t.Context(), t, c, true, `3 passed`)
		if len(runs) != 3 || slices.Equal(runs, last) {
			t.Errorf("after %v came %v, want all checks with new seeds", last, runs)
		}
		last = runs
	}
}

func TestEachEditIsAnotherSource(t *testing.T) {
	dir := t.TempDir()
	const commit = "git add . && git -c user.name=test -c user.email=test@example.com commit --no-gpg-sign -m test"
	var seen []string
	for _, edit := range []string{"git init && echo 1 >a && " + commit, "echo 2 >a", "echo 1 >b", "echo 2 >b", commit} {
		cmd := exec.Command("sh", "-c", edit)
		cmd.Dir = dir
		must(t, cmd.Run())
		source, err := sourceOf(dir)
		must(t, err)
		if slices.Contains(seen, source) {
			t.Errorf("after %q, the source is %s again", edit, source)
		}
		seen = append(seen, source)
	}
}

func TestEachCheckIsATargetOfTheMakefile(t *testing.T) {
	text, err := os.ReadFile("../../../Makefile")
	must(t, err)
	for _, c := range allChecks {
		if target := c.command(1)[1]; !strings.Contains(string(text), "\n"+target+":") {
			t.Errorf("the Makefile has no target %s", target)
		}
	}
}

func TestWeeklyWorkflowRunsEachCheck(t *testing.T) {
	text, err := os.ReadFile("../../../.github/workflows/ci.yml")
	must(t, err)
	var names string
	for _, m := range regexp.MustCompile(`- checks: (.*)`).FindAllStringSubmatch(string(text), -1) {
		names += m[1] + ","
	}
	if chosen, err := choose(names); err != nil || names == "" || !slices.Equal(chosen, allChecks) {
		t.Errorf("the workflow has %q, want all of %v; error: %v", names, allChecks, err)
	}
}

func TestChecksAreChosenByName(t *testing.T) {
	if chosen, err := choose("damage, plans"); err != nil || len(chosen) != 2 {
		t.Errorf("chosen %v, %v", chosen, err)
	}
	if _, err := choose("plans,damgae"); err == nil || !strings.Contains(err.Error(), `"damgae"`) {
		t.Errorf("a mistyped name gives %v", err)
	}
}
