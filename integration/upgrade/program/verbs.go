package main

// Builds against releases leave this file out: they have no package cli.

import (
	"flag"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/internal/testing/everystate"
	"github.com/kolkstreams/kolk/topology"
)

func init() {
	verbs = func() {
		topics := flag.String("topics", "", "prefix of the inputs and the output")
		cli.Main(cli.Service{
			Config: kolk.Config{Workers: 1, Memory: 64 << 20, MinFreeDisk: 1, SessionTimeout: 6 * time.Second,
				InternalTopics: kolk.InternalTopics{Config: map[string]string{ // brokers compact as soon as they can
					"segment.ms": "1000", "min.cleanable.dirty.ratio": "0.01"}}},
			Topology: func() (*topology.Topology, error) {
				b := everystate.Growing(*topics)
				addFormats(b, *topics)
				return b.Build()
			},
		})
	}
}
