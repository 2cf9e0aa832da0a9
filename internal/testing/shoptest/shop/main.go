// Command shop runs the service of package shoptest.
package main

import (
	"flag"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/internal/testing/shoptest"
	"github.com/kolkstreams/kolk/topology"
)

func main() {
	var s shoptest.Shop
	flag.StringVar(&s.Prefix, "shop-prefix", "", "the prefix of the topics")
	cli.Main(cli.Service{
		Config:        kolk.Config{Application: "shop"},
		Topology:      func() (*topology.Topology, error) { return s.Topology() }, // after the flags are parsed
		NoSideEffects: true,
	})
}
