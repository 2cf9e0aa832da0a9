package benchpage

import (
	"context"
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/integration/bench"
	"github.com/kolkstreams/kolk/integration/history"
	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/integration/network"
)

// onBed calls do with a new broker for package history.
func (o Options) onBed(ctx context.Context, products []string, do func(*history.Bed) error) error {
	return onBroker(ctx, products, func(c *kafka.Cluster, built []bench.Contender, dir string) error {
		return do(&history.Bed{Cluster: c, Name: "history", Dir: dir, Contenders: built,
			Progress: func(format string, args ...any) { fmt.Fprintf(o.Progress, format+"\n", args...) }})
	})
}

func (o Options) prices(ctx context.Context, f figures) error {
	return o.onBed(ctx, both, func(bed *history.Bed) error {
		results, err := bed.Prices(ctx, o.sizes().Orders)
		if err != nil {
			return err
		}
		return f.addPrices(results)
	})
}

// addPrices requires the right prices only with NewStrict. The part counts the others' wrong ones.
func (f figures) addPrices(results []history.Priced) error {
	for _, r := range results {
		if r.IsStrict && !r.Exact() {
			return fmt.Errorf("wrong results: %+v", r)
		}
		product := r.Contender
		if r.IsStrict {
			product = network.KolkStrict
		}
		f.add("prices", "right", product, float64(r.Right))
		f.add("prices", "wrong", product, float64(r.Wrong))
		f.add("prices", "missing", product, float64(r.Missing))
	}
	return nil
}

func (o Options) strictCosts(ctx context.Context, f figures) error {
	s := o.sizes()
	return o.onBed(ctx, onlyKolk, func(bed *history.Bed) error {
		backlog, err := bed.BacklogCosts(ctx, s.Orders, s.CostRuns)
		if err != nil {
			return err
		}
		live, err := bed.LiveCosts(ctx, 100, time.Duration(s.CallSeconds)*time.Second, s.Rounds)
		f.addCosts(append(backlog, live...))
		return err
	})
}

func (f figures) addCosts(costs []history.Cost) {
	for _, c := range costs {
		f[key("cost/"+c.Scenario, c.Figure, bench.Kolk)] = c.New
		f[key("cost/"+c.Scenario, c.Figure, network.KolkStrict)] = c.Strict
	}
}
