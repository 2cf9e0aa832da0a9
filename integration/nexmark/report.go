package nexmark

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
)

// Report has the figures of a run.
type Report struct {
	Options
	Rows []Row
}

// Row has the figures of a query. Flink is nil if only kolk ran it.
type Row struct {
	Query
	Kolk  Figure
	Flink *Figure
}

func (r Row) cpuRatio() float64  { return r.Kolk.CPU / r.Flink.CPU }
func (r Row) peakRatio() float64 { return r.Kolk.Peak / r.Flink.Peak }

// Wrong returns the wrong results, or nil.
func (r *Report) Wrong() error {
	var all []error
	for _, row := range r.Rows {
		if all = append(all, row.Kolk.Wrong); row.Flink != nil {
			all = append(all, row.Flink.Wrong)
		}
	}
	return errors.Join(all...)
}

// String returns the report in Markdown.
func (r *Report) String() string {
	text := fmt.Sprintf("%d events, medians of %d. CPU is in seconds per million events, and peak memory in MiB.\n\n",
		r.Events, r.Runs) +
		"| Query | CPU, kolk |  Flink | Ratio | Memory, kolk | Flink | Ratio | Rows judged |\n" +
		"|-------|----------:|-------:|------:|-------------:|------:|------:|------------:|\n"
	for _, row := range r.Rows {
		var cpu, cpuRatio, peak, peakRatio string
		rows := fmt.Sprint(row.Kolk.Rows)
		if f := row.Flink; f != nil {
			cpu, cpuRatio = fmt.Sprintf("%.1f", f.CPU), fmt.Sprintf("%.2f", row.cpuRatio())
			peak, peakRatio = fmt.Sprintf("%.0f", f.Peak), fmt.Sprintf("%.2f", row.peakRatio())
		}
		if row.Kolk.Wrong != nil || row.Flink != nil && row.Flink.Wrong != nil {
			rows = "WRONG"
		}
		text += fmt.Sprintf("| %-5s | %9.1f | %6s | %5s | %12.0f | %5s | %5s | %11s |\n",
			row.Name, row.Kolk.CPU, cpu, cpuRatio, row.Kolk.Peak, peak, peakRatio, rows)
	}
	if r.Cold {
		return text + "\nThese figures include the start-up, and nothing was warm.\n"
	}
	if len(r.compared()) == 0 {
		return text
	}
	return text + "\n" + r.headlines() + "\n" + r.differences()
}

func (r *Report) compared() []Row {
	return slices.DeleteFunc(slices.Clone(r.Rows), func(row Row) bool { return row.Flink == nil })
}

func (r *Report) headlines() string {
	rows := r.compared()
	text := fmt.Sprintf("| Nexmark, kolk against Flink | Geometric mean of %d queries | Worst query |\n|---|---|---|\n", len(rows))
	line := func(title string, ratio func(Row) float64) {
		var sum float64
		for _, row := range rows {
			sum += math.Log(ratio(row))
		}
		worst := slices.MaxFunc(rows, func(a, b Row) int { return cmp.Compare(ratio(a), ratio(b)) })
		text += fmt.Sprintf("| %s | %.2f | %.2f (%s) |\n", title, math.Exp(sum/float64(len(rows))), ratio(worst), worst.Name)
	}
	line("CPU time", Row.cpuRatio)
	line("peak memory", Row.peakRatio)
	return text
}

// differences says where the two do different work.
func (r *Report) differences() string {
	text := "| Queries | Where the work differs |\n|---|---|\n" +
		fmt.Sprintf("| all | kolk commits every %v, and Flink every %v. |\n", r.Commit, flinkCommit) +
		"| with state | kolk writes repartition topics and changelogs. Flink passes records within its process, " +
		"and writes checkpoints to the local disk. The broker's CPU time counts for neither. |\n" +
		"| with updates | kolk sends the last update of a row at each commit, and Flink after each mini-batch or 100 ms. |\n"
	var order []string
	names := map[string][]string{}
	for _, row := range r.Rows {
		if row.Differs != "" && names[row.Differs] == nil {
			order = append(order, row.Differs)
		}
		names[row.Differs] = append(names[row.Differs], row.Name)
	}
	for _, what := range order {
		text += fmt.Sprintf("| %s | %s |\n", strings.Join(names[what], ", "), what)
	}
	return text
}
