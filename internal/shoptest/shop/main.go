// Command shop runs the service of package shoptest. Its own flags stand for other builds.
package main

import (
	"flag"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/internal/shoptest"
	"github.com/kolkstreams/kolk/topology"
)

func main() {
	var s shoptest.Shop
	flag.StringVar(&s.Prefix, "shop-prefix", "", "the prefix of the topics")
	flag.BoolVar(&s.Refunds, "shop-refunds", false, "accept negative cents")
	flag.Int64Var(&s.Cap, "shop-cap", 0, "the highest price")
	cli.Main(cli.Service{
		Config:        kolk.Config{Application: "shop"},
		Topology:      func() (*topology.Topology, error) { return s.Topology() },
		NoSideEffects: true,
	})
}
