package nexmark

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
)

func TestStartUpIsLeftOut(t *testing.T) {
	// A start costs 2 s, and a million events cost 10. The first short job was cold.
	if got := perMillion(100_000, []float64{9, 3, 2.9}, []float64{5, 2.1}); got < 9.999 || got > 10.001 {
		t.Errorf("%v CPU seconds per million, want 10", got)
	}
}

func TestSummaryHasMeanAndWorst(t *testing.T) {
	r := &Report{Rows: []Row{
		{Query{Name: "q1"}, Figure{CPU: 1, Peak: 90}, &Figure{CPU: 8, Peak: 100}},
		{Query{Name: "q2", Differs: "One is lazy."}, Figure{CPU: 4, Peak: 10}, &Figure{CPU: 2, Peak: 100}},
		{Query{Name: "q6"}, Figure{CPU: 99, Peak: 99}, nil},
	}}
	for _, want := range []string{"of 2 queries", "| CPU time | 0.50 | 2.00 (q2) |",
		"| peak memory | 0.30 | 0.90 (q1) |", "| q2 | One is lazy. |"} {
		if !strings.Contains(r.String(), want) {
			t.Errorf("the report lacks %q:\n%v", want, r)
		}
	}
}

func TestPagesShowOnlyWholeAndRightRuns(t *testing.T) {
	const stale = "head\n<!-- begin: make nexmark -->\nstale\n<!-- end: make nexmark -->\ntail\n"
	p, file := Pages{t.TempDir(), "at commit abc"}, &fstest.MapFile{Data: []byte(stale)}
	if err := os.CopyFS(p.root, fstest.MapFS{"README.md": file, "docs/benchmarks.md": file}); err != nil {
		t.Fatal(err)
	}
	write := func(change func(*Report)) (page string, err error) {
		r := &Report{}
		for _, q := range Queries {
			r.Rows = append(r.Rows, Row{q, Figure{CPU: 1, Peak: 1}, &Figure{CPU: 4, Peak: 4}})
		}
		change(r)
		err = p.Write(r)
		text, _ := os.ReadFile(filepath.Join(p.root, "README.md"))
		return string(text), err
	}
	for name, change := range map[string]func(*Report){
		"kolk is wrong":      func(r *Report) { r.Rows[3].Kolk.Wrong = ErrWrong },
		"Flink is wrong":     func(r *Report) { r.Rows[3].Flink.Wrong = ErrWrong },
		"a query is missing": func(r *Report) { r.Rows = r.Rows[1:] },
		"nothing was warm":   func(r *Report) { r.Cold = true },
	} {
		if page, err := write(change); err == nil || page != stale {
			t.Errorf("%s: %v, and the page is\n%s", name, err, page)
		}
	}
	page, err := write(func(*Report) {})
	if err != nil || strings.Contains(page, "stale") || !strings.Contains(page, "| CPU time | 0.25 |") ||
		!strings.HasSuffix(page, "tail\n") {
		t.Errorf("%v, and the page is\n%s", err, page)
	}
}

func TestFlinkHasAllQueriesButOne(t *testing.T) {
	for _, q := range Queries {
		if _, has := flinkSQL[q.Name]; has == (q.Name == "q6") {
			t.Errorf("%s: in flink.sql: %v", q.Name, has)
		}
	}
}
