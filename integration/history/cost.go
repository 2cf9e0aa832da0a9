package history

import (
	"context"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/kolkstreams/kolk/integration/bench"
	"github.com/kolkstreams/kolk/integration/contract"
	"github.com/kolkstreams/kolk/integration/kafka"
)

// The scenarios that read the orders of a shop.
const (
	articleCount = "article-count"
	priceJoin    = "article-price"
)

// Cost has a figure of a scenario with the defaults and with NewUnordered, for each run.
type Cost struct {
	Scenario, Figure   string
	Default, Unordered []float64
}

func (c *Cost) add(isUnordered bool, value float64) {
	if isUnordered {
		c.Unordered = append(c.Unordered, value)
	} else {
		c.Default = append(c.Default, value)
	}
}

// inTurns measures both variants of a scenario in each run. Which comes first changes, since the
// broker becomes faster over time.
func inTurns(runs int, name string, measure func(scenario string, isUnordered bool) error) error {
	for run := range runs {
		for _, isUnordered := range []bool{run%2 != 0, run%2 == 0} {
			scenario := name
			if isUnordered {
				scenario += contract.Unordered
			}
			if err := measure(scenario, isUnordered); err != nil {
				return err
			}
		}
	}
	return nil
}

// BacklogCosts measures the CPU time and the memory that the first contender takes for a history,
// from the start of its process until all is committed. It needs Linux.
func (b *Bed) BacklogCosts(ctx context.Context, orders, runs int) (all []Cost, err error) {
	client, err := b.client()
	if err != nil {
		return nil, err
	}
	defer client.Close()
	s, err := b.newShop(ctx, client, orders)
	if err != nil {
		return nil, err
	}
	for _, name := range []string{articleCount, priceJoin} {
		cpu := Cost{Scenario: name, Figure: "CPU µs for an order"}
		peak := Cost{Scenario: name, Figure: "peak MiB"}
		err := inTurns(runs, name, func(scenario string, isUnordered bool) error {
			b.Progress("%s", scenario)
			return b.alone(ctx, client, b.Contenders[0], scenario, s.topic, shopPartitions, func(a *app) error {
				err := a.drained(ctx)
				cpu.add(isUnordered, 1e6*bench.CPUSeconds(a.instances[0].Pid())/float64(orders))
				peak.add(isUnordered, bench.PeakMB(a.instances[0].Pid()))
				return err
			})
		})
		if err != nil {
			return nil, err
		}
		all = append(all, cpu, peak)
	}
	return all, nil
}

// LiveCosts measures the first contender in steady traffic: its CPU time, and the time from sending
// an order until a reader of committed records has the result. It needs Linux.
func (b *Bed) LiveCosts(ctx context.Context, perSecond int, d time.Duration, runs int) (all []Cost, err error) {
	client, err := b.client()
	if err != nil {
		return nil, err
	}
	defer client.Close()
	for _, name := range []string{articleCount, priceJoin} {
		cpu := Cost{Scenario: name, Figure: "CPU ms a second"}
		median := Cost{Scenario: name, Figure: "median delay, ms"}
		p99 := Cost{Scenario: name, Figure: "99th percentile, ms"}
		err := inTurns(runs, name, func(scenario string, isUnordered bool) error {
			s, err := b.newShop(ctx, client, 0)
			if err != nil {
				return err
			}
			b.Progress("%s", scenario)
			return b.alone(ctx, client, b.Contenders[0], scenario, s.topic, shopPartitions, func(a *app) error {
				load, delays, err := s.live(ctx, client, a, perSecond, d)
				if err == nil {
					cpu.add(isUnordered, 1000*load)
					median.add(isUnordered, quantile(delays, 0.5))
					p99.add(isUnordered, quantile(delays, 0.99))
				}
				return err
			})
		})
		if err != nil {
			return nil, err
		}
		all = append(all, cpu, median, p99)
	}
	return all, nil
}

// live sends orders with the present time, and waits for all results. It returns the share of a CPU
// that the application took, and the delays in ms. The first quarter of the orders is a warm-up.
func (s *shop) live(ctx context.Context, client *kgo.Client, a *app, perSecond int,
	d time.Duration) (load float64, delays []float64, err error) {
	if err := a.drained(ctx); err != nil {
		return 0, nil, err
	}
	reader, err := kgo.NewClient(kgo.SeedBrokers(a.flags.Brokers...), kgo.ConsumeTopics(a.flags.Out),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		return 0, nil, err
	}
	defer reader.Close()
	ctx, cancel := context.WithTimeout(ctx, d+time.Minute)
	defer cancel()
	orders, pid := max(int(d.Seconds()*float64(perSecond)), 1), a.instances[0].Pid()
	var reading errgroup.Group
	reading.Go(func() error {
		return kafka.Poll(ctx, reader, func() bool { return len(delays) >= orders }, func(r *kgo.Record) {
			delays = append(delays, float64(time.Since(r.Timestamp).Milliseconds()))
		})
	})
	var warmAt time.Time
	var warmCPU float64
	began := time.Now()
	for n := 0; n < orders && ctx.Err() == nil; n++ {
		time.Sleep(time.Until(began.Add(d * time.Duration(n) / time.Duration(orders))))
		if n == orders/4 {
			warmAt, warmCPU = time.Now(), bench.CPUSeconds(pid)
		}
		for _, r := range s.next(time.Now()) {
			client.Produce(ctx, r, nil) // an order that is lost has no result
		}
	}
	load = (bench.CPUSeconds(pid) - warmCPU) / time.Since(warmAt).Seconds()
	if err := reading.Wait(); err != nil {
		return 0, nil, fmt.Errorf("%d of %d orders have a result: %w", len(delays), orders, err)
	}
	return load, delays[orders/4:], nil
}

func quantile(values []float64, q float64) float64 {
	return slices.Sorted(slices.Values(values))[int(q*float64(len(values)))]
}

// PrintCosts writes a table of medians. Ratios and differences are taken within each run.
func PrintCosts(w io.Writer, costs []Cost) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(t, "scenario\tfigure\tNewUnordered\tdefault\tdifference\tratio\tratios of the runs\t")
	for _, c := range costs {
		var differences, ratios []float64
		for run, with := range c.Default {
			differences, ratios = append(differences, with-c.Unordered[run]), append(ratios, with/c.Unordered[run])
		}
		fmt.Fprintf(t, "%s\t%s\t%.1f\t%.1f\t%.1f\t%.2f\t%.2f\t\n", c.Scenario, c.Figure, quantile(c.Unordered, 0.5),
			quantile(c.Default, 0.5), quantile(differences, 0.5), quantile(ratios, 0.5), ratios)
	}
	return t.Flush()
}
