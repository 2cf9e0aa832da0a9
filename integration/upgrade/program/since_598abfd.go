package main

// Builds against earlier releases leave this file out: they have no extension, and no package cli.

import (
	"context"
	"flag"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/internal/testing/everystate"
	"github.com/kolkstreams/kolk/topology"
)

var (
	extended = flag.Bool("extended", false, "add the extension")
	stallAt  = flag.String("stall", "", "never finish the work of the moment with this name")
	stalls   atomic.Int64
)

func init() {
	additions = append(additions, func(b *topology.Builder, app string) {
		if *extended {
			everystate.Extend(b, app, stall)
		}
	})
	verbs = func() {
		topics := flag.String("topics", "", "prefix of the inputs and the output")
		cli.Main(cli.Service{
			Config: kolk.Config{Workers: 1, Memory: 64 << 20, MinFreeDisk: 1, SessionTimeout: 6 * time.Second,
				InternalTopics: kolk.InternalTopics{Config: map[string]string{ // brokers compact as soon as they can
					"segment.ms": "1000", "min.cleanable.dirty.ratio": "0.01"}}},
			Topology: func() (*topology.Topology, error) {
				b := everystate.Growing(*topics)
				if *withoutBase {
					b = topology.New()
				}
				for _, add := range additions {
					add(b, *topics)
				}
				return b.Build()
			},
		})
	}
}

// stall lets calls hang. Of other work, the first result takes so long that the step ends with it,
// and the second hangs.
func stall(ctx context.Context, at string) {
	switch {
	case at != *stallAt:
	case at == "calls":
		<-ctx.Done()
	case stalls.Add(1) == 1:
		<-time.After(3 * time.Second)
	default:
		fmt.Println("hangs")
		select {}
	}
}
