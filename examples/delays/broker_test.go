package main

import (
	"io"
	"log/slog"
	"sync/atomic"
	"testing"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/examples/flights/data"
	"github.com/kolkstreams/kolk/examples/flights/job"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
)

// flights/load takes local times for UTC, so each event time is eight hours past its Kafka
// timestamp. NewStrict must not take that for a wrong clock.
func TestBacklogLosesNoFlight(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	all, err := data.Flights()
	must(err)
	broker, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(3, "flights", "delays-by-hour", "delays-by-day"),
		kfake.BrokerConfigs(map[string]string{"group.initial.rebalance.delay.ms": "0"}))
	must(err)
	defer broker.Close()
	client, err := kgo.NewClient(kgo.SeedBrokers(broker.ListenAddrs()...))
	must(err)
	defer client.Close()
	topics := job.Topics{Flights: topology.NewTopic("flights", serde.String(), serde.JSON[data.Flight]())}
	must(job.Produce(t.Context(), client, topics, all, nil))

	var dropped atomic.Int64
	root := new(cobra.Command)
	root.AddCommand(cli.Commands(cli.Service{Topology: delays, Config: kolk.Config{
		Application: "delays", Brokers: broker.ListenAddrs(), StateDir: t.TempDir(), Workers: 1, Memory: 32 << 20,
		MinFreeDisk: 1, Logger: slog.New(slog.DiscardHandler),
		Hooks: &kolk.Hooks{OnDrop: func(kolk.Drop) { dropped.Add(1) }},
	}})...)
	root.SetArgs([]string{"run", "--until-end"})
	root.SetOut(io.Discard)
	must(root.ExecuteContext(t.Context()))
	if n := dropped.Load(); n > 0 {
		t.Errorf("%d flights were dropped", n)
	}
}
