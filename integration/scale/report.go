package scale

import (
	"fmt"
	"math"
	"path"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/kolkstreams/kolk/integration/bench"
)

// Names of figures. Shares are in percent of one core.
const (
	seconds     = "s"
	records     = "records"
	rate        = "records/s"
	p50         = "p50 ms"
	p99         = "p99 ms"
	cpu         = "CPU s"
	cpuEach     = "CPU µs/record"
	readEach    = "read kB/record"
	writtenEach = "written kB/record"
	readMiB     = "read MiB"
	writtenMiB  = "written MiB"
	peakMiB     = "peak anon MiB"
	stateMiB    = "state MiB"
	files       = "open files"
	share       = "CPU %"
	brokerShare = "broker CPU %"
	otherShare  = "other CPU %"
)

var figures = []string{seconds, records, rate, p50, p99, cpu, cpuEach, readEach, writtenEach, readMiB, writtenMiB,
	peakMiB, stateMiB, files, share, brokerShare, otherShare}

// queries are those of Nexmark with the most state.
var queries = []string{"q9", "q18", "q19"}

// Figures has values by their names.
type Figures map[string]float64

// Sample is one measurement.
type Sample struct {
	Trial, Product string
	Run            int
	Figures        Figures
}

// String returns the sample as one line.
func (s Sample) String() string {
	var parts []string
	for _, name := range figures {
		if v, ok := s.Figures[name]; ok {
			parts = append(parts, format(v)+" "+name)
		}
	}
	return fmt.Sprintf("%s %s #%d: %s", s.Trial, s.Product, s.Run, strings.Join(parts, ", "))
}

// Report has the measurements of the turns whose results were right.
type Report struct {
	Options Options
	Samples []Sample
	Wrong   []string // the other turns, with the reason
}

func (r *Report) add(turn string, failed error, samples ...Sample) {
	if failed == nil {
		r.Samples = append(r.Samples, samples...)
		return
	}
	r.Wrong = append(r.Wrong, fmt.Sprintf("%s: %v", turn, failed))
	fmt.Fprintln(r.Options.Progress, "WRONG", r.Wrong[len(r.Wrong)-1])
}

// values returns a figure of all runs, sorted.
func (r *Report) values(trial, product, figure string) (all []float64) {
	for _, s := range r.Samples {
		if v, ok := s.Figures[figure]; ok && s.Trial == trial && s.Product == product {
			all = append(all, v)
		}
	}
	slices.Sort(all)
	return all
}

// median returns NaN for what was not measured.
func (r *Report) median(trial, product, figure string) float64 {
	v := r.values(trial, product, figure)
	if len(v) == 0 {
		return math.NaN()
	}
	return (v[(len(v)-1)/2] + v[len(v)/2]) / 2
}

func format(v float64) string {
	switch {
	case math.IsNaN(v) || math.IsInf(v, 0):
		return "-"
	case v >= 100:
		return fmt.Sprintf("%.0f", v)
	case v < 1:
		return fmt.Sprintf("%.2f", v)
	}
	return fmt.Sprintf("%.3g", v)
}

// String returns two tables in Markdown: all figures, and the main ratios.
func (r *Report) String() string {
	var b strings.Builder
	if len(r.Samples) > 0 {
		w := tabwriter.NewWriter(&b, 0, 0, 1, ' ', 0)
		row := func(cells ...string) { fmt.Fprintf(w, "| %s\t|\n", strings.Join(cells, "\t| ")) }
		r.details(row)
		fmt.Fprintln(w)
		r.ratios(row)
		w.Flush()
	}
	for _, line := range r.Wrong {
		fmt.Fprintln(&b, "WRONG", line)
	}
	return b.String()
}

func (r *Report) details(row func(...string)) {
	var trials, products []string
	for _, s := range r.Samples {
		if !slices.Contains(trials, s.Trial) {
			trials = append(trials, s.Trial)
		}
		if !slices.Contains(products, s.Product) {
			products = append(products, s.Product)
		}
	}
	row(append([]string{"Trial", "Median (range)"}, products...)...)
	row(slices.Repeat([]string{"---"}, 2+len(products))...)
	for _, trial := range trials {
		for _, figure := range figures {
			cells, isMeasured := []string{trial, figure}, false
			for _, product := range products {
				v, cell := r.values(trial, product, figure), format(r.median(trial, product, figure))
				if len(v) > 1 {
					cell += fmt.Sprintf(" (%s to %s)", format(v[0]), format(v[len(v)-1]))
				}
				cells, isMeasured = append(cells, cell), isMeasured || len(v) > 0
			}
			if isMeasured {
				row(cells...)
			}
		}
	}
}

// headlines are the trials and figures in which kolk is compared with the other products.
var headlines = [][2]string{
	{"updates", rate}, {"updates", readEach}, {"zipf", rate}, {"latency", p99}, {"window", rate}, {"join", rate},
	{"dedup", rate}, {"restore", seconds}, {"restore", cpu}, {"tasks/rest", share}, {"tasks", peakMiB},
	{"tasks/trickle", brokerShare},
}

func (r *Report) ratios(row func(...string)) {
	row("Trial", "Median", "kolk", "Against", "Its value", "Ratio")
	row(slices.Repeat([]string{"---"}, 6)...)
	compare := func(trial, figure, against string, theirs float64) {
		if ours := r.median(trial, bench.Kolk, figure); !math.IsNaN(ours) {
			row(trial, figure, format(ours), against, format(theirs), format(ours/theirs))
		}
	}
	withItself := func(trial, figure, other string) { compare(trial, figure, other, r.median(other, bench.Kolk, figure)) }
	for _, h := range headlines {
		compare(h[0], h[1], bench.Streams, r.median(h[0], bench.Streams, h[1]))
		if r.Options.Base != "" {
			compare(h[0], h[1], r.Options.Base, r.median(h[0], bench.Base, h[1]))
		}
	}
	compare(peerTrial, seconds, "restore of "+bench.Streams, r.median("restore", bench.Streams, seconds))
	withItself(peerTrial, seconds, "restore")
	withItself(peerTrial, seconds, plainCopy)
	for i, mib := range r.Options.Sizes {
		if i > 0 {
			withItself(sized("size", mib), cpuEach, sized("size", r.Options.Sizes[0]))
		}
	}
	for _, mib := range r.Options.Limits {
		for _, part := range append([]string{"", "restore"}, queries...) {
			trial := path.Join(sized("limit", mib), part)
			compare(trial, peakMiB, "the limit", float64(mib))
			withItself(trial, rate, path.Join(sized("limit", 0), part))
		}
	}
}
