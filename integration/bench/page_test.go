package bench

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/kolkstreams/kolk/integration/contract"
)

const stalePage = "head\n" + beginMark + "stale\n" + endMark + "tail\n"

// pagesWith returns pages with a text, and a report with three runs of each scenario of PageOptions.
func pagesWith(t *testing.T, text string) (Pages, *Report) {
	t.Helper()
	p := Pages{root: t.TempDir(), commit: "abc1234", cpu: "Some CPU", streams: "1.2.3"}
	file := &fstest.MapFile{Data: []byte(text)}
	if err := os.CopyFS(p.root, fstest.MapFS{"README.md": file, "docs/benchmarks.md": file}); err != nil {
		t.Fatal(err)
	}
	r := &Report{CPUs: 2}
	for i, scenario := range PageOptions(3).Scenarios {
		for _, cpu := range []float64{90, 1, float64(2 + i)} {
			ours := Result{Contender: Kolk, Scenario: scenario, Guarantee: contract.ExactlyOnce, Records: 500_000,
				CPU: cpu, WallS: 1, PeakRSS: 100}
			theirs := ours
			theirs.Contender, theirs.CPU, theirs.WallS, theirs.PeakRSS = Streams, 10, 5, 400
			r.Results = append(r.Results, ours, theirs)
		}
	}
	return p, r
}

func pageText(t *testing.T, root, page string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, page))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestPagesShowMediansAndTheirOrigin(t *testing.T) {
	p, r := pagesWith(t, stalePage)
	if err := p.Write(r); err != nil {
		t.Fatal(err)
	}
	want := "head\n" + beginMark + `| CPU seconds per million records | kolk | Kafka Streams | Ratio |
|---|---|---|---|
| count of 100,000 keys, in memory | 6.0 | 20.0 | 0.30 |
` + endMark + "tail\n"
	if got := pageText(t, p.root, "README.md"); got != want {
		t.Errorf("README.md is\n%s\nwant\n%s", got, want)
	}
	got := pageText(t, p.root, "docs/benchmarks.md")
	for _, want := range []string{
		beginMark + "`make benchpage RUNS=3` at commit abc1234, with Kafka Streams 1.2.3, on 2 CPUs (Some CPU).\n\n|",
		"of a minute | 8.0 | 20.0 | 0.40 |", "of a minute | 500 | 100 | 5.00 |", "keys | 100 | 400 | 0.25 |\n" + endMark,
	} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is not in\n%s", want, got)
		}
	}
}

func TestPagesStayAfterAFault(t *testing.T) {
	for _, c := range []struct {
		text, want string
		spoil      func(*Report)
	}{
		{stalePage, "a key is lost", func(r *Report) { r.Results[0].Wrong = "a key is lost" }},
		{stalePage, "restore is missing", func(r *Report) { r.Results = r.Results[6:] }},
		{beginMark + "tail\n", "no generated section", func(*Report) {}},
	} {
		p, r := pagesWith(t, c.text)
		c.spoil(r)
		if err := p.Write(r); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want %q", err, c.want)
		}
		if pageText(t, p.root, "README.md") != c.text || pageText(t, p.root, "docs/benchmarks.md") != c.text {
			t.Errorf("%s, but a page has changed", c.want)
		}
	}
}

func TestPagesOfTheRepositoryCanBeWritten(t *testing.T) {
	for _, page := range []string{"README.md", "docs/benchmarks.md"} {
		p, r := pagesWith(t, pageText(t, "../..", page))
		if err := p.Write(r); err != nil {
			t.Errorf("%s: %v", page, err)
		}
	}
}

func TestPageOptionsAreValid(t *testing.T) {
	o := PageOptions(1)
	for _, scenario := range o.Scenarios {
		o.Input = o.inputs[scenario]
		if err := o.validate(); err != nil {
			t.Errorf("%s: %v", scenario, err)
		}
	}
}
