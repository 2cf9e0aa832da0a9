package network

import (
	"fmt"
	"io"
	"slices"
	"text/tabwriter"

	"github.com/kolkstreams/kolk/integration/bench"
)

// The measures.
const (
	Rate         = "records/s"
	InputRate    = "input records/s" // before the repartition topic
	Waiting      = "share waiting"   // of a worker's time; only for kolk
	CPU          = "CPU µs/record"
	Peak         = "peak MiB" // resident, with mapped files
	BrokerCores  = "broker cores"
	OtherCores   = "other cores" // used by unrelated processes; above 0.1, do not trust the run
	WrongWindows = "share of wrong windows"
	Median       = "median ms"
	P99          = "p99 ms"
	ClientShare  = "client CPU %"               // of a core, like the next two
	BrokerShare  = "broker CPU %"               // beyond InputShare
	InputShare   = "broker CPU % for the input" // while no product runs
	Requests     = "requests/s"                 // of all kinds
	Produces     = "Produce requests/s"
	Commits      = "commits/s"
	StartTime    = "start s"
)

// reading is the value of a measure in one run.
type reading struct {
	measure string
	value   float64
}

func (r reading) String() string { return r.measure + ": " + number(r.value) + ";" }

// Figure has a value for each run that succeeded.
type Figure struct {
	Link, Case, Measure, Product string
	Values                       []float64
}

// Report has the figures of a session. Those that differ only in the product are adjacent.
type Report struct{ Figures []Figure }

func (r *Report) add(t trial, product string, readings []reading) {
	for _, reading := range readings {
		f := r.figure(t, reading.measure, product)
		f.Values = append(f.Values, reading.value)
	}
}

// figure finds or inserts a figure.
func (r *Report) figure(t trial, measure, product string) *Figure {
	at := len(r.Figures)
	for i, f := range r.Figures {
		if f.Link != t.linkName || f.Case != t.name || f.Measure != measure {
			continue
		}
		if f.Product == product {
			return &r.Figures[i]
		}
		at = i + 1
	}
	r.Figures = slices.Insert(r.Figures, at, Figure{Link: t.linkName, Case: t.name, Measure: measure, Product: product})
	return &r.Figures[at]
}

func (r *Report) values(link, name, measure, product string) []float64 {
	for _, f := range r.Figures {
		if f.Link == link && f.Case == name && f.Measure == measure && f.Product == product {
			return f.Values
		}
	}
	return nil
}

// Print writes a table of medians with their ranges. A ratio is that of the medians, and its range
// covers all pairs of runs.
func (r *Report) Print(w io.Writer) error {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "link\tcase\tmeasure\tproduct\tmedian (range)\tkolk / product")
	row := func(f Figure, value, compared string) {
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\t%s\n", f.Link, f.Case, f.Measure, f.Product, value, compared)
	}
	for _, f := range r.Figures {
		compared := ""
		if f.Product != bench.Kolk && f.Measure != OtherCores {
			compared = ratio(r.values(f.Link, f.Case, f.Measure, bench.Kolk), f.Values)
		}
		row(f, withRange(median(f.Values), slices.Min(f.Values), slices.Max(f.Values)), compared)
	}
	for _, f := range r.Figures {
		withTwo := r.values(f.Link, Start2, f.Measure, f.Product)
		if f.Case == Start16 && withTwo != nil {
			f.Measure = "ratio to " + Start2
			row(f, ratio(f.Values, withTwo), "")
		}
	}
	return table.Flush()
}

func ratio(a, b []float64) string {
	if len(a) == 0 || slices.Min(b) == 0 {
		return ""
	}
	return withRange(median(a)/median(b), slices.Min(a)/slices.Max(b), slices.Max(a)/slices.Min(b))
}

func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}

func withRange(middle, low, high float64) string {
	if low == high {
		return number(middle)
	}
	return fmt.Sprintf("%s (%s to %s)", number(middle), number(low), number(high))
}

func number(v float64) string {
	if v >= 100 {
		return fmt.Sprintf("%.0f", v)
	}
	return fmt.Sprintf("%.2f", v)
}
