package benchpage

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/integration/bench"
	"github.com/kolkstreams/kolk/integration/contract"
	"github.com/kolkstreams/kolk/integration/history"
	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/integration/network"
	"github.com/kolkstreams/kolk/integration/nexmark"
	"github.com/kolkstreams/kolk/integration/scale"
	"github.com/kolkstreams/kolk/integration/takeover"
)

const flink = "flink"

// both has kolk first, so that a cold broker never counts against the peer.
var both = []string{bench.Kolk, bench.Streams}

var (
	onlyKolk = []string{bench.Kolk}
	// inJoins also has the Kafka Streams that joins by event time.
	inJoins = []string{bench.Kolk, bench.Streams, bench.StreamsVersioned}
	optOuts = []string{bench.Kolk, bench.KolkInLogOrder, bench.KolkUnordered}
)

// sizes are kept with the results, so that the page states what was measured.
type sizes struct {
	Records, Keys, BenchRuns int
	TimedRecords             int
	Events, NexmarkRuns      int
	Rows, Seconds, StateRuns int
	Tasks, TaskRuns          int
	CallSeconds              int
	PauseKeys, Rounds        int
	Orders, CostRuns         int
	Builds                   int
	NetworkSeconds           int
	NetworkRuns              int
}

// sizes spends the time on long runs and not on repetitions.
func (o Options) sizes() sizes {
	if o.IsTiny {
		return sizes{Records: 20_000, Keys: 1000, BenchRuns: 1, TimedRecords: 20_000, Events: 20_000, NexmarkRuns: 1,
			Rows: 2000, Seconds: 1, StateRuns: 1, Tasks: 4, TaskRuns: 1, CallSeconds: 1, PauseKeys: 1000, Rounds: 1,
			Orders: 20_000, CostRuns: 1, Builds: 1, NetworkSeconds: 1, NetworkRuns: 1}
	}
	return sizes{
		Records: 5_000_000, Keys: 100_000, BenchRuns: 3, TimedRecords: 2_000_000,
		Events: 1_000_000, NexmarkRuns: 1,
		Rows: 12_000_000, Seconds: 20, StateRuns: 1,
		Tasks: 512, TaskRuns: 1,
		PauseKeys: 3_000_000, Rounds: 3,
		CallSeconds: 10, Orders: 1_000_000, CostRuns: 9, Builds: 3,
		NetworkSeconds: 10, NetworkRuns: 3,
	}
}

// part is what is measured and kept as a whole. run fails if a result is wrong.
type part struct {
	name string
	run  driver
}

type driver func(context.Context, figures) error

func (p part) String() string { return p.name }

// parts are sized to take less than 15 minutes each, so that a failure costs little.
func (o Options) parts() []part {
	s := o.sizes()
	thirds := slices.Collect(slices.Chunk(nexmark.Queries, (len(nexmark.Queries)+2)/3))
	if o.IsTiny {
		for i := range thirds {
			thirds[i] = thirds[i][:1]
		}
	}
	return []part{
		{"state", o.scale(s.StateRuns, "restore", "updates", "latency", "zipf")}, // first, since it asks the most
		{"state-window-dedup", o.scale(s.StateRuns, "window", "dedup")},
		{"state-join", o.scale(s.StateRuns, "join")},
		{"peer", o.peerCopy},
		{"network-joins", o.network("2+10", s.NetworkRuns, append(inJoins, network.Streams10ms),
			network.Join, network.TimedJoin)},
		{"network-count", o.network("2+10", s.NetworkRuns, inBacklogs, network.Count)},
		{"network-windows", o.network("2+10", s.NetworkRuns, inBacklogs, network.Windows)},
		{"network-calls", o.network("2+10", s.NetworkRuns, inCalls, network.Call0, network.Call3)},
		{"network-light", o.network("2+10", s.NetworkRuns, inTraffic, network.Live, network.HopWindow)},
		{"network-slow", o.network("2+100", 1, inBacklogs, network.Count)},
		{"bench-keys", o.bench("bench/", both, s.Records, s.BenchRuns, bench.Count, bench.CountCached, bench.Join)},
		{"bench-windows", o.bench("bench/", both, s.Records, s.BenchRuns, bench.Window, bench.StreamJoin)},
		{"bench-timed", o.bench("bench/", inJoins, s.TimedRecords, s.BenchRuns, bench.TimedSum, bench.TimedJoin)},
		{"bench-opt-outs", o.bench("opt-out/", optOuts, s.TimedRecords, s.CostRuns, bench.TimedSum, bench.TimedJoin,
			bench.TimedProcess, bench.Hop)},
		{"nexmark-1", o.nexmark(thirds[0])},
		{"nexmark-2", o.nexmark(thirds[1])},
		{"nexmark-3", o.nexmark(thirds[2])},
		{"tasks", o.scale(s.TaskRuns, "tasks")},
		{"calls", o.calls("Calls/brokers=1")},
		{"pause-kolk", o.pause(bench.Kolk, 1)},
		{"pause-streams", o.pause(bench.Streams, 1)},
		{"pause-no-standby", o.pause(bench.Kolk, 0)},
		{"kills", o.kills},
		{"history", o.history},
		{"prices", o.prices},
		{"order-cost", o.orderCosts},
		{"buildtime", o.buildTime},
	}
}

func wrong(runs []string) error {
	if len(runs) == 0 {
		return nil
	}
	return fmt.Errorf("wrong results: %s", strings.Join(runs, "; "))
}

// bench puts prefix before the names of its figures, since two parts may measure one scenario.
func (o Options) bench(prefix string, contenders []string, records, runs int, scenarios ...string) driver {
	return func(ctx context.Context, f figures) error {
		s := o.sizes()
		// Brokers refuse records of the future.
		base := time.Now().Add(-time.Hour - time.Duration(records)*time.Millisecond).Truncate(time.Hour).UTC()
		report, err := bench.Run(ctx, bench.Options{Contenders: contenders, Scenarios: scenarios, Runs: runs,
			Guarantees: []string{contract.ExactlyOnce}, Threads: 2, Nodes: 1, Progress: o.Progress,
			Input: bench.Input{Records: records, Keys: s.Keys, Dist: bench.Uniform, Seed: 1, Partitions: 4,
				Step: time.Millisecond, Base: base}})
		if err != nil {
			return err
		}
		return f.addBench(prefix, report)
	}
}

func (f figures) addBench(prefix string, report *bench.Report) error {
	for _, r := range report.Results {
		name, n := prefix+r.Scenario, float64(r.Records)
		f.add(name, "CPU s/M", r.Contender, r.CPU*1e6/n)
		f.add(name, rate, r.Contender, n/r.WallS)
		f.add(name, "peak MiB", r.Contender, r.PeakRSS)
		f.add(name, "other CPU %", r.Contender, 100*r.OtherCPU/r.WallS)
		if r.Scenario == bench.TimedJoin {
			f.add(name, "wrong rows", r.Contender, float64(r.WrongRows))
		}
	}
	return wrong(report.Wrong())
}

func (o Options) nexmark(queries []nexmark.Query) driver {
	return func(ctx context.Context, f figures) error {
		report, err := nexmark.Run(ctx, nexmark.Options{Root: o.Root, Queries: queries, Events: o.sizes().Events,
			Runs: o.sizes().NexmarkRuns, Seed: 1, Commit: time.Second, Cold: o.IsTiny, Progress: o.Progress})
		return errors.Join(err, f.addNexmark(report))
	}
}

func (f figures) addNexmark(report *nexmark.Report) error {
	for _, row := range report.Rows {
		for product, of := range map[string]*nexmark.Figure{bench.Kolk: &row.Kolk, flink: row.Flink} {
			if of != nil {
				f.add("nexmark/"+row.Name, "CPU s/M", product, of.CPU)
				f.add("nexmark/"+row.Name, "peak MiB", product, of.Peak)
			}
		}
	}
	return report.Wrong()
}

func (o Options) scale(runs int, trials ...string) driver {
	return func(ctx context.Context, f figures) error {
		report, err := scale.Run(ctx, o.scaleOptions(both, runs, trials...))
		return errors.Join(err, f.addScale("scale/", report))
	}
}

func (o Options) scaleOptions(products []string, runs int, trials ...string) scale.Options {
	s := o.sizes()
	length := time.Duration(s.Seconds) * time.Second
	return scale.Options{Trials: trials, Products: products, Runs: runs, Keys: s.Rows, Cache: 512, Memory: 768,
		Heap: 512, Time: length, WarmUp: length / 2, Rate: 1000, Tasks: s.Tasks, Progress: o.Progress}
}

func (f figures) addScale(prefix string, report *scale.Report) error {
	for _, s := range report.Samples {
		for measure, v := range s.Figures {
			f.add(prefix+s.Trial, measure, s.Product, v)
		}
	}
	return wrong(report.Wrong)
}

func (o Options) calls(pattern string) driver {
	return func(ctx context.Context, f figures) error {
		text, err := output(ctx, filepath.Join(o.Root, "integration/requests"), o.Progress, "go", "test", "-vet=off",
			"-timeout=1h", "-run=^$", "-benchtime=1x", "-bench="+pattern, fmt.Sprint("-seconds=", o.sizes().CallSeconds))
		if err != nil {
			return err
		}
		return f.addCalls(text)
	}
}

var (
	callsLine = regexp.MustCompile(`(?m)^BenchmarkCalls/(\S+)/(kolk|streams|streams-10ms)(?:-\d+)?[ \t]+1\s(.+)$`)
	buildLine = regexp.MustCompile(`(?m)^(\S+) +(\d+) +([\d.]+) `)
)

func (f figures) addCalls(text string) (err error) {
	for _, m := range callsLine.FindAllStringSubmatch(text, -1) {
		for rest := strings.Fields(m[3]); len(rest) > 1; rest = rest[2:] {
			err = errors.Join(err, f.parse("calls/"+m[1], rest[1], m[2], rest[0]))
		}
	}
	return err
}

func (f figures) parse(name, measure, product, value string) error {
	v, err := strconv.ParseFloat(value, 64)
	f.add(name, measure, product, v)
	return err
}

func (o Options) buildTime(ctx context.Context, f figures) error {
	text, err := output(ctx, o.Root, o.Progress, "bash", ".ci/buildtime", fmt.Sprint(o.sizes().Builds))
	return errors.Join(err, f.addBuilds(text))
}

func (f figures) addBuilds(text string) (err error) {
	for _, m := range buildLine.FindAllStringSubmatch(text, -1) {
		name := "build/" + m[1]
		err = errors.Join(err, f.parse(name, "functions", bench.Kolk, m[2]), f.parse(name, "CPU s", bench.Kolk, m[3]))
	}
	return err
}

func (o Options) pause(product string, standbys int) driver {
	return func(ctx context.Context, f figures) error {
		return onBroker(ctx, []string{product}, func(c *kafka.Cluster, built []bench.Contender, dir string) error {
			results, err := takeover.Trial{Contender: built[0], Standbys: standbys, Keys: o.sizes().PauseKeys,
				Rounds: o.sizes().Rounds, Progress: o.Progress}.Run(ctx, c, "pause", filepath.Join(dir, "state"))
			for event, rounds := range results {
				for _, d := range rounds {
					f.add(fmt.Sprint("pause/standbys=", standbys), event, product, d.Seconds())
				}
			}
			return err
		})
	}
}

func (o Options) history(ctx context.Context, f figures) error {
	return o.onBed(ctx, both, func(bed *history.Bed) error {
		results, err := bed.Run(ctx, history.TwoHours, o.sizes().Orders)
		if err != nil {
			return err
		}
		return f.addHistory(results)
	})
}

// addHistory lets Kafka Streams differ from the batch: that is what the part measures.
func (f figures) addHistory(results []history.Result) error {
	for _, r := range results {
		if r.Contender == bench.Kolk && !r.Exact() {
			return fmt.Errorf("wrong results: %+v", r)
		}
		f.add("history", "counted", r.Contender, float64(r.Counted))
		f.add("history", "late", r.Contender, float64(r.Late))
		f.add("history", "windows", r.Contender, float64(r.Windows))
		f.add("history", "different", r.Contender, float64(r.Different))
	}
	return nil
}

// onBroker calls do with a new broker, the products, and a temporary directory.
func onBroker(ctx context.Context, products []string, do func(*kafka.Cluster, []bench.Contender, string) error) error {
	dir, err := os.MkdirTemp("", "benchpage-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	built, err := bench.Build(ctx, dir, products, nil)
	if err != nil {
		return err
	}
	c, err := kafka.Launch(ctx, kafka.Config{})
	if err != nil {
		return err
	}
	return errors.Join(do(c, built, dir), c.Close())
}
