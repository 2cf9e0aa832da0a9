//go:build measuring

package benchpage

import (
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/integration/bench"
	"github.com/kolkstreams/kolk/integration/history"
	"github.com/kolkstreams/kolk/integration/network"
	"github.com/kolkstreams/kolk/integration/nexmark"
	"github.com/kolkstreams/kolk/integration/scale"
	"github.com/kolkstreams/kolk/integration/takeover"
)

const staleReadme = "head\n" + beginMark + "stale\n" + endMark + "\ntail\n"

// whole returns all figures of a page, from what the drivers report. kolk costs half as much.
func whole(t *testing.T) figures {
	f := figures{}
	for product, v := range map[string]float64{bench.Kolk: 2, bench.Streams: 4, bench.StreamsVersioned: 4,
		bench.KolkInLogOrder: 1, bench.KolkUnordered: 1} {
		for _, s := range strings.Fields("count count-cached window join ssjoin hop timed-sum timed-join timed-process") {
			if product == bench.StreamsVersioned && s != bench.TimedJoin {
				continue
			}
			r := bench.Result{Contender: product, Scenario: s, Records: 500_000, CPU: v, WallS: v, PeakRSS: v, OtherCPU: v / 8}
			if product == bench.Streams {
				r.WrongRows = 77
			}
			report := &bench.Report{Results: []bench.Result{r}}
			ok(t, errors.Join(f.addBench("bench/", report), f.addBench("opt-out/", report)))
		}
	}
	for product, v := range map[string]float64{bench.Kolk: 2, bench.Streams: 4} {
		for _, s := range strings.Fields("restore updates latency zipf window join dedup tasks tasks/rest tasks/trickle") {
			ok(t, f.addScale("scale/", &scale.Report{Samples: []scale.Sample{{Trial: s, Product: product, Figures: scale.Figures{
				rate: 4000 / v, "CPU µs/record": v, "peak anon MiB": v, "read kB/record": v, "p50 ms": v, "p99 ms": v,
				"s": v, "CPU s": v, "CPU %": v, "broker CPU %": v}}}}))
		}
		for _, call := range strings.Fields("100/hops=0 100/hops=3 1000/hops=0 1000/hops=3") {
			ok(t, f.addCalls(callsOutput(call, product, v)))
			if product == bench.Streams {
				ok(t, f.addCalls(callsOutput(call, network.Streams10ms, v)))
			}
		}
		for _, event := range takeover.Figures {
			f.add("pause/standbys=1", event, product, v)
			f.add("pause/standbys=0", event, product, 7)
		}
	}
	for _, q := range nexmark.Queries {
		ok(t, f.addNexmark(&nexmark.Report{Rows: []nexmark.Row{
			{Query: q, Kolk: nexmark.Figure{CPU: 3, Peak: 100}, Flink: &nexmark.Figure{CPU: 6, Peak: 200}}}}))
	}
	ok(t, f.addHistory([]history.Result{{Contender: bench.Kolk, Orders: 9, Counted: 9, Windows: 3},
		{Contender: bench.Streams, Orders: 9, Counted: 5, Late: 4, Windows: 3, Different: 2}}))
	ok(t, f.addBuilds("program functions CPU seconds  runs\nshop  4057  10.60  10.60\nnotopology  1029  4.60  4.60\nratio 2.30"))
	ok(t, f.addPrices([]history.Priced{{Contender: bench.Kolk, Orders: 9, Right: 9},
		{Contender: bench.KolkUnordered, Orders: 9, Right: 6, Wrong: 3}, {Contender: bench.Streams, Orders: 9, Wrong: 8, Missing: 1}}))
	for _, scenario := range []string{"article-count", "article-price"} {
		f.addCosts([]history.Cost{{Scenario: scenario, Figure: "CPU µs for an order", Unordered: []float64{2},
			Default: []float64{30}}})
	}
	for trial, s := range map[string]float64{"restore": 50, "peer": 20, "peer/plain copy": 21} {
		ok(t, f.addScale("copy/", &scale.Report{Samples: []scale.Sample{
			{Trial: trial, Product: bench.Kolk, Figures: scale.Figures{"s": s, "state MiB": 5000}}}}))
	}
	f.add("kill/restart", "s", bench.Kolk, 0.75)
	f.add("kill/standby", "s", bench.Kolk, 0.25)
	f.addNetwork(networkReport())
	return f
}

func callsOutput(call, product string, v float64) string {
	return fmt.Sprintf("goos: linux\nBenchmarkCalls/brokers=1/rate=%s/%s-2  \t   1\t"+
		"  %.2f broker-CPU-%%\t %v p50-ms\t %v p99-ms\nPASS", call, product, v, 2*v, 3*v)
}

func networkReport() (r network.Report) {
	for product, v := range map[string]float64{bench.Kolk: 2, bench.Streams: 4, network.Streams1s: 4,
		network.Streams10ms: 4, bench.StreamsVersioned: 4, network.Kolk30ms: 2, network.NoProduct: 7} {
		add := func(link, name string, values map[string]float64) {
			for measure, value := range values {
				r.Figures = append(r.Figures,
					network.Figure{Link: link, Case: name, Measure: measure, Product: product, Values: []float64{value}})
			}
		}
		backlog := map[string]float64{network.Rate: 4000 / v, network.Waiting: 0.1, network.OtherCores: 0.25}
		add("2+10", network.Count, backlog)
		add("2+100", network.Count, backlog)
		add("2+10", network.Windows, backlog)
		add("2+10", network.Windows, map[string]float64{network.WrongWindows: v/2 - 1, network.InputRate: 5000 / v})
		for _, name := range []string{network.Call0, network.Call3, network.Live, network.HopWindow, network.Join,
			network.TimedJoin} {
			add("2+10", name, map[string]float64{network.Median: 10 * v, network.P99: 20 * v, network.Requests: 50 * v,
				network.ClientShare: 3 * v, network.BrokerShare: 4 * v, network.InputShare: v})
		}
	}
	return r
}

// measured returns a checkout with the results of all parts.
func measured(t *testing.T, f figures) Options {
	o := Options{Root: t.TempDir(), Dir: t.TempDir(), Progress: io.Discard}
	ok(t, os.WriteFile(filepath.Join(o.Root, readmeFile), []byte(staleReadme), 0o644))
	for _, p := range o.parts() {
		ok(t, result{somewhere, f}.save(o.file(p)))
	}
	return o
}

func read(t *testing.T, dir, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, name))
	ok(t, err)
	return string(text)
}

func TestPagesShowTheFiguresAndTheWorstRatio(t *testing.T) {
	f := whole(t)
	f[key("scale/join", rate, bench.Kolk)] = []float64{900, 50, 100}
	f[key("nexmark/q7", "CPU s/M", flink)] = []float64{600}
	o := measured(t, f)
	ok(t, Render(o))
	const worst = "The worst ratio is 10.00, beside Kafka Streams (Large state: time for a backlog; stream-stream join).\n"
	has(t, read(t, o.Root, readmeFile), "head\n"+beginMark+"| ",
		"| 2,000 records/s | 1,000 records/s | 1,000 records/s |\n", "| 2 MiB | 4 MiB | not measured |\n",
		"| 20 ms | 40 ms | 40 ms |\n",
		"Large state: time for a backlog (stream-stream join) | 100 records/s | 1,000 records/s | not measured |\n",
		".\n"+endMark+"\ntail\n")
	page := read(t, o.Root, pageFile)
	has(t, page, worst, "- abc1234, on 2 CPUs", "5,000,000 records", "1,000,000 JSON events", "Medians of 3 runs",
		"Other processes took at most 13 %",
		"|\n| count | 4 | 8 | 0.50 | 250,000 | 125,000 | 0.50 | 2 | 4 | 0.50 |\n|",
		"| stream-stream join | 100 (50 to 900) | 1,000 | **10.00 (1.11 to 20.00)** |",
		"|\n| q6 | 3 | | | 100 | | |\n| q7 | 3 | 600 | 0.005 |", "|\n| geometric mean | | | 0.40 | | | 0.50 |",
		"|\n| 100 requests/s, 0 hops: median latency, ms | 4 | 8 | 0.50 | 8 | 0.50 |\n|",
		"| kill -9 | 2 | 4 | 0.50 | 7 |", "| Kafka Streams | 5 | 4 | 2 of 3 |", "| 4,057 | 10.6 |")
	for _, m := range regexp.MustCompile(`\]\(([^#)]+)`).FindAllStringSubmatch(page, -1) {
		if _, err := os.Stat(filepath.Join("../../docs", m[1])); err != nil && m[1] != "ratios.svg" {
			t.Error(err)
		}
	}
	svg := read(t, o.Root, chartFile)
	has(t, svg, "worse'>10.00<", "worse'>stream-stream join<", "Beside Flink")
	// One 0.50 is a mean, and two ratios have other values.
	if got, want := strings.Count(svg, "<circle"), strings.Count(page, " 0.50 |")-1+2; got != want {
		t.Errorf("%d dots for %d ratios", got, want)
	}
}

func TestReadmeHasTheWorstResultInItsUnit(t *testing.T) {
	for want, k := range map[string]string{
		"hops) | 90 % of a core | 4 % of a core | 4 % of a core |": key("calls/brokers=1/rate=100/hops=3", "broker-CPU-%", bench.Kolk),
		"late rows | 90 ms | 40 ms | 40 ms |":                      key("network/timed-join@2+10", network.Median, bench.Kolk),
		"| 90 s | 4 s |":                                           key("pause/standbys=1", takeover.Figures[0], bench.Kolk),
		"| 90 s per million | 8 s per million |":                   key("bench/join", "CPU s/M", bench.Kolk),
	} {
		f := whole(t)
		f[k] = []float64{90}
		f[key("nexmark/q7", "CPU s/M", bench.Kolk)] = []float64{6000} // worse, but beside Flink
		o := measured(t, f)
		ok(t, Render(o))
		has(t, read(t, o.Root, readmeFile), want)
	}
}

func TestPageHasTheHeadlineRatiosInWords(t *testing.T) {
	f := whole(t)
	f[key("bench/count", "CPU s/M", bench.Kolk)] = []float64{2}
	o := measured(t, f)
	ok(t, Render(o))
	has(t, read(t, o.Root, pageFile), "0.25 to 0.50 of the CPU time of Kafka Streams, and 0.50 to 0.50 of its memory",
		"large state**, kolk needs 0.50 to 0.50", "0.50 of the CPU time of Flink")
}

func TestNetworkRatiosHaveTheirRangeAndBothCommitIntervals(t *testing.T) {
	f := whole(t)
	f[key("network/count@2+10", rate, bench.Kolk)] = []float64{4000, 2000, 5000}
	f[key("network/count@2+10", rate, network.Streams1s)] = []float64{3000, 1000, 1600}
	f[key("network/call-3@2+10", network.Median, bench.Kolk)] = []float64{30, 20, 44}
	o := measured(t, f)
	ok(t, Render(o))
	has(t, read(t, o.Root, pageFile), "0 for kolk, 1 for Kafka Streams", "at most 25 % of a core during",
		"| 4,000 (2,000 to 5,000) | 1,000 | 0.25 (0.20 to 0.50) | 1,600 (1,000 to 3,000) | 0.40 (0.20 to 1.50) | 0.10 |")
	has(t, read(t, o.Root, pageFile), "request** takes 0.50 times", "topics, the ratio is 0.75 (0.50 to 1.10)",
		"counted in 0.40 (0.20 to 1.50) of the time of a tuned")
	has(t, read(t, o.Root, chartFile), "Beside tuned Kafka Streams")
}

func TestPageShowsLightTrafficAndShortCommits(t *testing.T) {
	f := whole(t)
	f[key("network/hop-window@2+10", network.Requests, bench.Kolk)] = []float64{190}
	f[key("network/hop-window@2+10", network.Median, network.Kolk30ms)] = []float64{10}
	f[key("network/call-3@2+10", network.Median, network.Streams10ms)] = []float64{25}
	f[key("calls/brokers=1/rate=1000/hops=3", "broker-CPU-%", network.Streams10ms)] = []float64{10}
	o := measured(t, f)
	ok(t, Render(o))
	has(t, read(t, o.Root, pageFile),
		"|\n| count: requests to the broker a second | 100 | 200 | 0.50 |\n|",
		"|\n| windowed count: client's CPU, % of a core | 6 | 12 | 0.50 |\n|",
		"|\n| windowed count: broker's CPU beyond the input, % | 8 | 16 | 0.50 |\n|",
		"|\n| windowed count: requests to the broker a second | 190 | 200 | 0.95 |\n|",
		"|\n| windowed count: median latency, ms | 10 | 40 | 0.25 |\n|", "they take 7 % of a core",
		"|\n| 3 hops: median latency, ms | 20 | 40 | 0.50 | 25 | 0.80 |\n|", "these ratios are 0.50 and 0.80.",
		"|\n| 1,000 requests/s, 3 hops: broker's CPU, % | 2 | 4 | 0.50 | 10 | 0.20 |\n\n")
	has(t, read(t, o.Root, chartFile), "Beside Kafka Streams with 10 ms commits", "Light traffic: requests")
}

func TestPageShowsOrderAndRecovery(t *testing.T) {
	o := measured(t, whole(t))
	ok(t, Render(o))
	has(t, read(t, o.Root, pageFile),
		"| kolk | 9 | 0 | 0 |\n| kolk with `NewUnordered` | 6 | 3 | 0 |\n| Kafka Streams | 0 | 8 | 1 |",
		"|\n| count with a TTL | 30 | 2 | 15.00 |\n|", "The worst ratio is 0.50",
		"at once | 0.75 |", "takes over | 0.25 |", "are warm | 20 |", "same run | 50 |", "at a time | 21 |",
		"| restore from the changelog, s | 2 | 4 |", "| count in a processor | `InLogOrder` | 4 | 2 | 2.00 |")
	has(t, read(t, o.Root, pageFile), "0 have a wrong row with kolk, 0 with the versioned table,\nand 77 with the default join",
		"5,000 MiB of state from a peer in 20 s", "changelog in 50 s", "0.25 s with a standby, and for 0.75 s")
}

func TestEachSectionNamesItsCommit(t *testing.T) {
	f := whole(t)
	o, later := measured(t, f), somewhere
	later.Commit, later.Machine, later.Sizes.Builds = "def5678901", "8 CPUs", 5
	ok(t, result{later, f}.save(filepath.Join(o.Dir, "buildtime.json")))
	ok(t, Render(o))
	has(t, read(t, o.Root, pageFile), "- abc1234, on 2 CPUs", "- def5678, on 8 CPUs",
		"Medians of 5 runs. Measured at commit def5678.", "writes files. Measured at commit abc1234.")
}

func TestASectionMixesNeitherMachinesNorSizes(t *testing.T) {
	elsewhere, smaller := somewhere, somewhere
	elsewhere.Machine, smaller.Sizes = "8 CPUs", Options{IsTiny: true}.sizes()
	for want, from := range map[string]origin{
		"cannot mix machines: 2 CPUs and 8 CPUs": elsewhere, "cannot mix sizes": smaller,
	} {
		f := whole(t)
		o := measured(t, f)
		ok(t, result{from, f}.save(filepath.Join(o.Dir, "pause-streams.json")))
		has(t, fmt.Sprint(Render(o)), want)
		untouched(t, o)
	}
}

func TestPagesStayIfSomethingIsMissing(t *testing.T) {
	gap, zero := whole(t), whole(t)
	delete(gap, key("nexmark/q9", "CPU s/M", flink))
	zero[key("scale/restore", "s", bench.Streams)] = []float64{0}
	part, mixed, unmarked := measured(t, whole(t)), measured(t, whole(t)), measured(t, whole(t))
	ok(t, os.Remove(filepath.Join(part.Dir, "tasks.json")))
	ok(t, result{Origin: origin{Commit: "def"}}.save(filepath.Join(mixed.Dir, "pause-streams.json")))
	ok(t, os.WriteFile(filepath.Join(unmarked.Root, readmeFile), []byte(beginMark+"stale"), 0o644))
	for want, o := range map[string]Options{
		`flink" was not measured`: measured(t, gap), "s of scale/restore is 0": measured(t, zero),
		"lacks the parts [tasks]": part, "cannot mix commits": mixed, "no generated section": unmarked,
	} {
		has(t, fmt.Sprint(Render(o)), want)
		untouched(t, o)
	}
}

func untouched(t *testing.T, o Options) {
	t.Helper()
	has(t, read(t, o.Root, readmeFile), "stale")
	if files, _ := os.ReadDir(o.Root); len(files) != 1 {
		t.Errorf("the checkout has %v", files)
	}
}

func TestTinyPagesGoBesideTheResults(t *testing.T) {
	o := measured(t, figures{key("bench/count", "CPU s/M", bench.Kolk): {1}, key("bench/count", "CPU s/M", bench.Streams): {4}})
	o.IsTiny = true
	ok(t, Render(o))
	has(t, read(t, o.Dir, pageFile), "| count | 1 | 4 | 0.25 | - | - | - |")
	untouched(t, o)
}

func TestChartHasALogScaleThatHoldsAllRatios(t *testing.T) {
	var svg struct {
		Dots []struct {
			X float64 `xml:"cx,attr"`
		} `xml:"circle"`
	}
	ok(t, xml.Unmarshal([]byte(chart([]ratio{{Value: 0.002}, {Value: 1}, {Value: 500, Label: "<a&b"}})), &svg))
	d := svg.Dots
	if len(d) != 3 || d[0].X < plotLeft || d[2].X > plotRight || d[0].X >= d[1].X || math.Abs(d[0].X+d[2].X-2*d[1].X) > 0.2 {
		t.Errorf("dots at %v, want three at equal distances within the plot", d)
	}
}
