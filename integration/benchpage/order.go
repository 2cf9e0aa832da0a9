package benchpage

import (
	"context"
	"fmt"

	"github.com/kolkstreams/kolk/integration/bench"
	"github.com/kolkstreams/kolk/integration/history"
	"github.com/kolkstreams/kolk/integration/kafka"
)

// onBed calls do with a new broker for package history.
func (o Options) onBed(ctx context.Context, products []string, do func(*history.Bed) error) error {
	return onBroker(ctx, products, func(c *kafka.Cluster, built []bench.Contender, dir string) error {
		return do(&history.Bed{Cluster: c, Name: "history", Dir: dir, Contenders: built,
			Progress: func(format string, args ...any) { fmt.Fprintf(o.Progress, format+"\n", args...) }})
	})
}

func (o Options) prices(ctx context.Context, f figures) error {
	return o.onBed(ctx, []string{bench.Kolk, bench.KolkUnordered, bench.Streams}, func(bed *history.Bed) error {
		results, err := bed.Prices(ctx, o.sizes().Orders)
		if err != nil {
			return err
		}
		return f.addPrices(results)
	})
}

// addPrices requires the right prices only with the defaults of kolk. It counts the others' errors.
func (f figures) addPrices(results []history.Priced) error {
	for _, r := range results {
		if r.Contender == bench.Kolk && !r.Exact() {
			return fmt.Errorf("wrong results: %+v", r)
		}
		f.add("prices", "right", r.Contender, float64(r.Right))
		f.add("prices", "wrong", r.Contender, float64(r.Wrong))
		f.add("prices", "missing", r.Contender, float64(r.Missing))
	}
	return nil
}

func (o Options) orderCosts(ctx context.Context, f figures) error {
	return o.onBed(ctx, onlyKolk, func(bed *history.Bed) error {
		costs, err := bed.BacklogCosts(ctx, o.sizes().Orders, o.sizes().CostRuns)
		f.addCosts(costs)
		return err
	})
}

func (f figures) addCosts(costs []history.Cost) {
	for _, c := range costs {
		f[key("cost/"+c.Scenario, c.Figure, bench.Kolk)] = c.Default
		f[key("cost/"+c.Scenario, c.Figure, bench.KolkUnordered)] = c.Unordered
	}
}
