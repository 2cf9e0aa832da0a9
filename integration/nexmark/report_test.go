package nexmark

import (
	"strings"
	"testing"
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

func TestFlinkHasAllQueriesButOne(t *testing.T) {
	for _, q := range Queries {
		if _, has := flinkSQL[q.Name]; has == (q.Name == "q6") {
			t.Errorf("%s: in flink.sql: %v", q.Name, has)
		}
	}
}
