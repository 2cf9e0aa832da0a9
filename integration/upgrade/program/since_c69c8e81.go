package main

// Builds against earlier releases leave this file out.

import (
	"flag"

	"github.com/kolkstreams/kolk/internal/state/diskimage"
	"github.com/kolkstreams/kolk/internal/testing/everystate"
	"github.com/kolkstreams/kolk/topology"
)

var (
	isOrdered     = flag.Bool("ordered", false, "make the topology Ordered")
	withTrades    = flag.Bool("trades", false, "add the part with Ordered")
	tradesVersion = flag.String("trades-version", "", "an earlier version of that part")
	withImages    = flag.Bool("images", false, "let stores of any size save images")
)

func init() {
	additions = append(additions, func(b *topology.Builder, app string) {
		if *isOrdered {
			b.Ordered()
		}
		if *withTrades {
			everystate.AddTrades(b, app, *tradesVersion)
		}
		if *withImages {
			diskimage.SetMinSize(1)
		}
	})
}
