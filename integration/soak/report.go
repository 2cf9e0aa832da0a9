package soak

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Sample has the measurements after a step.
type Sample struct {
	Event   time.Duration // since the first record
	Records int64         // so far
	// Values has a value for each column: entries of the stores, then bytes on disk, of the heap,
	// and of the buffers of Badger. The heap does not include these buffers.
	Values []int64
}

// Report has the measurements of a run.
type Report struct {
	Columns []string // names of Sample.Values
	WarmUp  int      // the first steps, which are not compared
	Samples []Sample
}

// Growth compares the two halves of a run for one column.
type Growth struct {
	Column       string
	First, Later int64 // the lower quartiles of the two halves after the warm-up
	Peak         int64 // the largest value of both
}

// Ratio returns the second value divided by the first.
func (g Growth) Ratio() float64 { return float64(g.Later) / max(float64(g.First), 1) }

// Growth returns the growth of all columns; nil if the run was too short.
func (r *Report) Growth() (all []Growth) {
	if len(r.Samples) < r.WarmUp+2 {
		return nil
	}
	rest := r.Samples[r.WarmUp:]
	level := func(values []int64) int64 { return slices.Sorted(slices.Values(values))[len(values)/4] }
	for i, name := range r.Columns {
		var values []int64
		for _, s := range rest {
			values = append(values, s.Values[i])
		}
		all = append(all, Growth{name, level(values[:len(rest)/2]), level(values[len(rest)/2:]), slices.Max(values)})
	}
	return all
}

// Grown lists the columns that have grown by more than Limit, or were often zero.
func (r *Report) Grown() (faults []string) {
	for i, g := range r.Growth() {
		switch {
		case i == len(r.Columns)-1:
			if g.Peak > Buffers {
				faults = append(faults, fmt.Sprintf("%s: %d bytes, at most %d are for building tables", g.Column, g.Peak,
					int64(Buffers)))
			}
		case g.First == 0:
			faults = append(faults, fmt.Sprintf("%s: nothing was kept, so nothing was shown", g.Column))
		case g.Ratio() > Limit:
			faults = append(faults, fmt.Sprintf("%s: %d in the first half after the warm-up, %d in the second, "+
				"%.2f times as much", g.Column, g.First, g.Later, g.Ratio()))
		}
	}
	return faults
}

// width returns the width of a column.
const width = 10

func (r *Report) head() string {
	line := fmt.Sprintf("%*s %*s", width, "event time", width, "records")
	for _, c := range r.Columns {
		line += fmt.Sprintf(" %*s", width, c)
	}
	return line
}

func (r *Report) row(s Sample) string {
	line := fmt.Sprintf("%*s %*d", width, strings.TrimSuffix(s.Event.String(), "0s"), width, s.Records)
	for i := range r.Columns {
		line += " " + r.cell(i, s.Values[i])
	}
	return line
}

// cell formats a value. The last three columns are bytes.
func (r *Report) cell(column int, v int64) string {
	if column >= len(r.Columns)-3 {
		return fmt.Sprintf("%*.1fMB", width-2, float64(v)/1e6)
	}
	return fmt.Sprintf("%*d", width, v)
}

// String returns the summary below the table: a line for each half, and one with the ratios.
func (r *Report) String() string {
	first, later, ratio := "first half", "second half", "ratio"
	lines := []*string{&first, &later, &ratio}
	for _, l := range lines {
		*l = fmt.Sprintf("%-*s", 2*width+1, *l)
	}
	for i, g := range r.Growth() {
		first += " " + r.cell(i, g.First)
		later += " " + r.cell(i, g.Later)
		ratio += fmt.Sprintf(" %*.2f", width, g.Ratio())
	}
	return strings.Join([]string{first, later, ratio}, "\n")
}
