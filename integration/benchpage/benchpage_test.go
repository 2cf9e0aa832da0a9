//go:build measuring

package benchpage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/integration/bench"
	"github.com/kolkstreams/kolk/integration/history"
	"github.com/kolkstreams/kolk/integration/nexmark"
	"github.com/kolkstreams/kolk/integration/scale"
)

var somewhere = origin{Commit: "abc1234567", Machine: "2 CPUs", Sizes: Options{}.sizes()}

func ok(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func has(t *testing.T, text string, wants ...string) {
	t.Helper()
	for _, want := range wants {
		if !strings.Contains(text, want) {
			t.Errorf("%q is not in\n%s", want, text)
		}
	}
}

func TestARunMeasuresOnlyTheMissingParts(t *testing.T) {
	o, here := Options{Dir: t.TempDir(), Progress: io.Discard}, somewhere
	check := func(wantRun, wantErr string, b func() error) {
		t.Helper()
		var parts []part
		var ran string
		for _, name := range []string{"a", "b", "c", "d"} {
			parts = append(parts, part{name, func(_ context.Context, f figures) error {
				f.add(name, "s", bench.Kolk, 1)
				if ran += name; name == "b" && b != nil {
					return b()
				}
				return nil
			}})
		}
		has(t, fmt.Sprint(o.measure(t.Context(), parts, func() (origin, error) { return here, nil })), wantErr)
		if ran != wantRun {
			t.Errorf("ran %q, want %q", ran, wantRun)
		}
		o.Parts, here = nil, somewhere
	}
	o.Parts = []string{"e"}
	check("", `no part "e"; there are [a b c d]`, nil)
	o.Parts = []string{"d"}
	check("d", "<nil>", nil)
	check("abc", "part b, which the next run repeats: a key is lost", func() error { return errors.New("a key is lost") })
	check("b", "part b is not kept", func() error { here.Commit = "def"; return nil })
	here.Commit = "def"
	check("b", "<nil>", nil)
	check("", "<nil>", nil)
}

func TestWrongResultsFailTheirPart(t *testing.T) {
	f := figures{}
	for _, err := range []error{
		f.addBench("bench/", &bench.Report{Results: []bench.Result{{Wrong: "a key is lost"}}}),
		f.addNexmark(&nexmark.Report{Rows: []nexmark.Row{{Kolk: nexmark.Figure{Wrong: nexmark.ErrWrong}}}}),
		f.addNexmark(&nexmark.Report{Rows: []nexmark.Row{{Flink: &nexmark.Figure{Wrong: nexmark.ErrWrong}}}}),
		f.addPrices([]history.Priced{{Contender: bench.Kolk, Orders: 2, Right: 1, Missing: 1}}),
		f.addScale("scale/", &scale.Report{Wrong: []string{"a turn"}}),
		f.addHistory([]history.Result{{Contender: bench.Kolk, Different: 1}}),
	} {
		has(t, fmt.Sprint(err), "wrong")
	}
}

func TestOnlyGeneratedFilesMayDifferFromTheCommit(t *testing.T) {
	root := t.TempDir()
	for _, args := range []string{"init",
		"-c user.name=test -c user.email=test@example.com -c commit.gpgsign=false commit --allow-empty -m first"} {
		_, err := output(t.Context(), root, io.Discard, "git", strings.Fields(args)...)
		ok(t, err)
	}
	ok(t, os.WriteFile(filepath.Join(root, readmeFile), nil, 0o644))
	if commit, err := cleanCommit(t.Context(), root); err != nil || len(commit) < 40 {
		t.Errorf("commit %q, %v", commit, err)
	}
	ok(t, os.WriteFile(filepath.Join(root, "new.go"), nil, 0o644))
	_, err := cleanCommit(t.Context(), root)
	has(t, fmt.Sprint(err), "commit or undo", "new.go")
}
