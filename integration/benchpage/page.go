package benchpage

import (
	"cmp"
	_ "embed"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/template"

	"github.com/kolkstreams/kolk/integration/bench"
	"github.com/kolkstreams/kolk/integration/network"
	"github.com/kolkstreams/kolk/integration/nexmark"
	"github.com/kolkstreams/kolk/integration/takeover"
)

const (
	pageFile   = "docs/benchmarks.md"
	chartFile  = "docs/ratios.svg"
	readmeFile = "README.md"
	resultsDir = "integration/benchpage/results"
	beginMark  = "<!-- begin: make benchpage -->\n"
	endMark    = "<!-- end: make benchpage -->"

	rate = "records/s" // the only measure where higher is better
)

//go:embed page.tmpl
var pageText string

var templates = template.Must(template.New("page").Funcs(template.FuncMap{
	"list":           func(all ...any) []any { return all },
	"number":         func(n int) string { return number(float64(n)) },
	"queries":        func() []nexmark.Query { return nexmark.Queries },
	"orderedQueries": orderedQueries,
	"pauses":         func() []string { return takeover.Figures },
	"pauseGroup":     takeover.GroupOf,
	"runs": func(n int) string {
		if n == 1 {
			return "One run"
		}
		return fmt.Sprintf("Medians of %d runs", n)
	},
}).Parse(pageText))

// orderedQueries names the Nexmark queries that run in order, as in "q4, q6 and q9".
func orderedQueries() string {
	var names []string
	for _, q := range nexmark.Queries {
		if q.IsOrdered {
			names = append(names, q.Name)
		}
	}
	last := len(names) - 1
	if last < 1 {
		return strings.Join(names, "")
	}
	return strings.Join(names[:last], ", ") + " and " + names[last]
}

// Render writes the pages from the kept results. If a figure is missing, it writes nothing.
func Render(o Options) error {
	all, missing, err := o.load(o.parts())
	if err != nil {
		return err
	}
	out, readme := o.Dir, []byte(beginMark+endMark+"\n")
	if !o.IsTiny {
		if len(missing) > 0 {
			return fmt.Errorf("%s lacks the parts %v; run make benchpage to measure them", o.Dir, missing)
		}
		out = o.Root
		if readme, err = os.ReadFile(filepath.Join(out, readmeFile)); err != nil {
			return err
		}
	}
	files, err := (&page{kept: all, mayHaveGaps: o.IsTiny}).render(string(readme))
	if err != nil {
		return fmt.Errorf("write the pages from %s: %w", o.Dir, err)
	}
	for _, name := range []string{pageFile, chartFile, readmeFile} {
		path := filepath.Join(out, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(path, []byte(files[name]), 0o644); err != nil {
			return err
		}
		fmt.Fprintln(o.Progress, "wrote", path)
	}
	return nil
}

// page is the data of the templates. Only Beside prints a ratio to a peer, and it notes each for
// the chart. So no such ratio can be left out there.
type page struct {
	kept
	mayHaveGaps bool
	gaps        []error
	ratios      []ratio
}

// ratio is kolk's cost over a peer's. A group is a row of the chart.
type ratio struct {
	Peer, Group, Label string
	// Name, Measure and Product are the key of kolk's figure.
	Name, Measure, Product string
	Value                  float64
}

func (r ratio) String() string {
	if r.Value < 0.01 {
		return fmt.Sprintf("%.1g", r.Value)
	}
	return fmt.Sprintf("%.2f", r.Value)
}

// InPlainWords names a ratio for README.md, whose reader has not seen the page's terms. The usual
// worst ratio has a description, and any other has the label of its row on the page.
func (r ratio) InPlainWords() string {
	if strings.HasSuffix(r.Name, "join@2+10") && r.Measure == network.Median {
		return "median latency of a join with a quiet table, where kolk waits 2 s for late rows"
	}
	return fmt.Sprintf("%s (%s)", r.Group, r.Label)
}

func byValue(a, b ratio) int { return cmp.Compare(a.Value, b.Value) }

func (p *page) render(readme string) (map[string]string, error) {
	before, rest, _ := strings.Cut(readme, beginMark)
	_, after, ok := strings.Cut(rest, endMark)
	if !ok {
		return nil, fmt.Errorf("%s has no generated section; add these lines, and pass RENDER=1:\n%s", readmeFile,
			beginMark+endMark)
	}
	var tables, head, section strings.Builder
	if err := templates.ExecuteTemplate(&tables, "tables", p); err != nil {
		return nil, err
	}
	if len(p.gaps) > 0 && !p.mayHaveGaps {
		return nil, errors.Join(p.gaps...)
	}
	if len(p.ratios) == 0 {
		return nil, errors.New("no figure has a peer yet; measure more parts")
	}
	err := errors.Join(templates.ExecuteTemplate(&head, "head", p), templates.ExecuteTemplate(&section, "readme", p))
	return map[string]string{pageFile: head.String() + tables.String(), chartFile: chart(p.ratios),
		readmeFile: before + beginMark + section.String() + endMark + after}, err
}

// Of returns the origin of the parts of a section. Its figures are compared with one another, so
// these parts must have been measured alike.
func (p *page) Of(parts ...string) origin {
	var from origin
	for _, name := range parts {
		next, isKept := p.origins[name]
		if !isKept {
			p.gaps = append(p.gaps, fmt.Errorf("the template names the part %q, which has no results", name))
			continue
		}
		err := from.admit(next)
		if err != nil {
			p.gaps = append(p.gaps, fmt.Errorf("%w; delete the files of %v, and run again", err, parts))
		}
		from = next
	}
	return from
}

// Origins returns the commits, machines and versions of all parts, each once and without sizes.
func (p *page) Origins() (all []origin) {
	for _, name := range slices.Sorted(maps.Keys(p.origins)) {
		from := p.origins[name]
		from.Sizes = sizes{}
		if !slices.Contains(all, from) {
			all = append(all, from)
		}
	}
	return all
}

// cell returns the median of a figure, and its text with the range of the runs.
func (p *page) cell(name, measure, product string) (float64, string) {
	k := key(name, measure, product)
	v := slices.Sorted(slices.Values(p.figures[k]))
	if len(v) == 0 {
		p.gaps = append(p.gaps, fmt.Errorf("%q was not measured; delete the file of its part, and run again", k))
		return math.NaN(), "-"
	}
	median := (v[(len(v)-1)/2] + v[len(v)/2]) / 2
	if low, high := number(v[0]), number(v[len(v)-1]); low != high {
		return median, fmt.Sprintf("%s (%s to %s)", number(median), low, high)
	}
	return median, number(median)
}

// Value returns the cell of one product.
func (p *page) Value(name, measure, product string) string {
	_, text := p.cell(name, measure, product)
	return text
}

// Compare returns three cells: kolk, its usual peer, and their ratio.
func (p *page) Compare(group, label, name, measure string) string {
	peer := bench.Streams
	if strings.HasPrefix(name, "nexmark/") {
		peer = flink
	}
	return p.Value(name, measure, bench.Kolk) + " | " + p.Against(peer, group, label, name, measure)
}

var peerNames = map[string]string{
	bench.Streams: "Kafka Streams", network.Streams1s: "tuned Kafka Streams",
	network.Streams10ms: "Kafka Streams with 10 ms commits", flink: "Flink",
	bench.StreamsVersioned: "Kafka Streams with a versioned table",
}

// Against is Beside for kolk with its defaults.
func (p *page) Against(peer, group, label, name, measure string) string {
	return p.Beside(bench.Kolk, peer, group, label, name, measure)
}

// Beside returns two cells: a peer, and the ratio of the cost of a variant of kolk to the peer's.
func (p *page) Beside(product, peer, group, label, name, measure string) string {
	value, text := p.quotient(name, measure, product, peer)
	if value > 0 {
		p.ratios = append(p.ratios, ratio{Peer: peerNames[peer], Group: group, Label: label, Name: name,
			Measure: measure, Product: product, Value: value})
	}
	if value > 1 {
		text = "**" + text + "**"
	}
	return p.Value(name, measure, peer) + " | " + text
}

// Ratio returns the ratio of two products' costs, without a dot in the chart. It is for a sentence
// that repeats a table, and for two variants of kolk.
func (p *page) Ratio(name, measure, product, other string) string {
	_, text := p.quotient(name, measure, product, other)
	return text
}

// quotient returns the ratio of two products' median costs, or 0 if there is none. Its text has the
// range over all pairs of runs.
func (p *page) quotient(name, measure, product, other string) (float64, string) {
	if measure == rate {
		product, other = other, product
	}
	above, _ := p.cell(name, measure, product)
	below, _ := p.cell(name, measure, other)
	if above == 0 || below == 0 {
		p.gaps = append(p.gaps, fmt.Errorf("%s of %s is 0, and has no ratio; measure its part again", measure, name))
	}
	if !(above > 0 && below > 0) {
		return 0, "-"
	}
	a, b := p.figures[key(name, measure, product)], p.figures[key(name, measure, other)]
	median := ratio{Value: above / below}
	low, high := ratio{Value: slices.Min(a) / slices.Max(b)}, ratio{Value: slices.Max(a) / slices.Min(b)}
	if low.String() == high.String() {
		return median.Value, median.String()
	}
	return median.Value, fmt.Sprintf("%v (%v to %v)", median, low, high)
}

// Mean returns the geometric mean of a group's ratios so far.
func (p *page) Mean(group string) string {
	var sum, n float64
	for _, r := range p.ratios {
		if r.Group == group {
			sum, n = sum+math.Log(r.Value), n+1
		}
	}
	return ratio{Value: math.Exp(sum / n)}.String()
}

// Range returns the lowest and the highest ratio of a group.
func (p *page) Range(group string) string {
	ratios := slices.DeleteFunc(slices.Clone(p.ratios), func(r ratio) bool { return r.Group != group })
	if len(ratios) == 0 { // a trial run may lack a part
		return "-"
	}
	return fmt.Sprint(slices.MinFunc(ratios, byValue), " to ", slices.MaxFunc(ratios, byValue))
}

// Worst returns the highest ratio.
func (p *page) Worst() ratio { return slices.MaxFunc(p.ratios, byValue) }

// WorstBeside returns the highest ratio to one peer, or nil if a trial run has none.
func (p *page) WorstBeside(peer string) *ratio {
	ratios := slices.DeleteFunc(slices.Clone(p.ratios), func(r ratio) bool { return r.Peer != peer })
	if len(ratios) == 0 {
		return nil
	}
	return new(slices.MaxFunc(ratios, byValue))
}

// Headline returns three cells for README.md: the medians of a variant of kolk, of Kafka Streams
// and of a tuned Kafka Streams, with their unit. A case has at most one tuned variant.
func (p *page) Headline(name, measure, variant string) string {
	withUnit := func(product string) string {
		median, _ := p.cell(name, measure, product)
		return number(median) + " " + unitOf(measure)
	}
	tuned := "not measured"
	for _, product := range []string{network.Streams1s, network.Streams10ms, bench.StreamsVersioned} {
		if len(p.figures[key(name, measure, product)]) > 0 {
			tuned = withUnit(product)
		}
	}
	return withUnit(variant) + " | " + withUnit(bench.Streams) + " | " + tuned
}

// unitOf returns the unit of a measure. The drivers end a measure's name with it, as in "p50-ms",
// except for the pauses, which are named after their event.
func unitOf(measure string) string {
	if slices.Contains(takeover.Figures, measure) {
		return "s"
	}
	unit := measure[strings.LastIndexAny(measure, " -")+1:]
	switch unit {
	case "%":
		return "% of a core"
	case "s/M":
		return "s per million"
	}
	return unit
}

// Most returns the highest value of a measure in the cases with one of some prefixes.
func (p *page) Most(measure string, prefixes ...string) string {
	var most float64
	for k, v := range p.figures {
		hasPrefix := func(prefix string) bool { return strings.HasPrefix(k, prefix) }
		if slices.ContainsFunc(prefixes, hasPrefix) && strings.Contains(k, key("", measure, "")) {
			most = max(most, slices.Max(v))
		}
	}
	return number(math.Ceil(most))
}

// number has fewer decimals for larger values, and commas between thousands.
func number(v float64) string {
	switch {
	case v >= 100 || v == math.Trunc(v):
		s := fmt.Sprintf("%.0f", v)
		for i := len(s) - 3; i > 0; i -= 3 {
			s = s[:i] + "," + s[i:]
		}
		return s
	case v >= 10:
		return fmt.Sprintf("%.1f", v)
	}
	return fmt.Sprintf("%.2f", v)
}
