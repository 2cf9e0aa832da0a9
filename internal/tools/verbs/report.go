package verbs

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/tools/diff"
	"github.com/kolkstreams/kolk/internal/tools/output"
)

// printReports prints comparisons, and returns the error for their exit code. CSV has only the keys
// that are not equal.
func printReports(e *Env, reports []diff.Report) error {
	verdict := diff.Overall(reports)
	for i := range reports { // JSON has no null for a list
		r := &reports[i]
		r.Rows = append([]diff.Row{}, r.Rows...)
		r.Doubts, r.Notes = append([]string{}, r.Doubts...), append([]string{}, r.Notes...)
	}
	err := e.Out.Result(struct {
		Verdict diff.Verdict  `json:"verdict"`
		Reports []diff.Report `json:"reports"`
	}{verdict, reports}, func() { showReports(&e.Out, reports) })
	switch {
	case err != nil:
		return err
	case verdict == diff.Different:
		return exit(Negative, "different")
	case len(reports) == 0:
		return exit(CannotTell, "cannot tell: there is nothing to compare")
	case verdict == diff.CannotTell:
		return exit(CannotTell, "cannot tell")
	}
	return nil
}

func showReports(out *output.Printer, reports []diff.Report) {
	if len(reports) == 0 {
		return
	}
	if out.Format == output.Text {
		t := out.Table("name", "result", "equal", "missing", "extra", "different", "unknown")
		for _, r := range reports {
			t.Row(r.Name, r.Verdict(), r.Equal, r.Missing, r.Extra, r.Different, r.Unknown)
		}
		if t.End(); slices.ContainsFunc(reports, func(r diff.Report) bool { return len(r.Rows) > 0 }) {
			out.Say("")
		}
	}
	t := out.Table("name", "kind", "partition", "key", "start", "end", reports[0].Want, reports[0].Got, "note")
	for _, r := range reports {
		for _, row := range r.Rows {
			var partition any
			if row.Partition != nil {
				partition = *row.Partition
			}
			t.Row(r.Name, row.Kind, partition, row.Key, row.Start, row.End, row.Want, row.Got, row.Note)
		}
	}
	t.End()
	for _, r := range reports {
		if more := r.Missing + r.Extra + r.Different + r.Unknown - int64(len(r.Rows)); more > 0 {
			out.Say("%s: %d more keys are not shown", r.Name, more)
		}
		for _, text := range slices.Concat(r.Doubts, r.Notes) {
			out.Say("%s: %s", r.Name, text)
		}
	}
}
