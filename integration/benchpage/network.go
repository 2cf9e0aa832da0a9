package benchpage

import (
	"context"
	"time"

	"github.com/kolkstreams/kolk/integration/bench"
	"github.com/kolkstreams/kolk/integration/network"
)

// The products of the parts. Kafka Streams is tuned for throughput in backlogs, and else for latency.
var (
	inBacklogs = []string{bench.Kolk, bench.Streams, network.Streams1s}
	inCalls    = []string{bench.Kolk, bench.Streams, network.Streams10ms}
	inTraffic  = []string{bench.Kolk, network.Kolk30ms, bench.Streams, network.Streams10ms}
)

// network measures some cases of package network at one link.
func (o Options) network(link string, runs int, products []string, cases ...string) driver {
	return func(ctx context.Context, f figures) error {
		report, err := network.Run(ctx, network.Options{Links: []string{link}, Cases: cases, Products: products,
			Runs: runs, Length: time.Duration(o.sizes().NetworkSeconds) * time.Second, Progress: o.Progress})
		f.addNetwork(report)
		return err
	}
}

func (f figures) addNetwork(report network.Report) {
	for _, of := range report.Figures {
		name := "network/" + of.Case + "@" + of.Link
		for _, v := range of.Values {
			if of.Measure == network.OtherCores {
				f.add(name, "other CPU %", of.Product, 100*v)
			} else {
				f.add(name, of.Measure, of.Product, v)
			}
		}
	}
}
