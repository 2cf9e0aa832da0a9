//go:build simulator

package simulator

import (
	"flag"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/internal/testing/simulator"
)

var (
	histories = flag.Int("histories", 50, "how many histories to run")
	kind      = flag.String("kind", string(simulator.Commands), "the simulation: faults, commands or repeats")
	firstSeed = flag.Uint64("seed", 0, "the first seed; 0 means a new one")
	only      = flag.String("history", "", "run only these histories, with commas between them, and tell their stories")
	atOnce    = flag.Int("together", 10, "how many histories run at a time; they mostly wait")
)

func TestMain(m *testing.M) { kafka.Main(m) }

func TestSimulation(t *testing.T) {
	c, names := kafka.Shared(t), simulator.Simulation(*kind).Names(simulator.Seeds(*firstSeed, *histories))
	if *only != "" {
		names = strings.Split(*only, ",")
	}
	var all sync.WaitGroup
	places := make(chan struct{}, *atOnce)
	for _, name := range names {
		places <- struct{}{}
		all.Go(func() {
			t.Run(name, func(t *testing.T) { run(t, c, name) })
			<-places
		})
	}
	all.Wait()
}

func run(t *testing.T, c *kafka.Cluster, name string) {
	h, err := simulator.Named(name)
	if err != nil {
		t.Fatal(err)
	}
	r := simulator.Run(h, simulator.Cluster{Brokers: c.Seeds(), Dial: new(net.Dialer).DialContext, Prefix: c.Name(t) + "-"},
		t.TempDir())
	if r.Failure != "" || *only != "" {
		fmt.Printf("%s\nTo run it again:\n    make simulate KAFKA_HISTORIES=1 HISTORY=%s\n\n", r.Report(h), name)
	}
	if r.Failure != "" {
		t.Fail()
	}
}
