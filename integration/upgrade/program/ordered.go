package main

// Builds against releases up to 0.4.0 leave this file out.

import (
	"flag"

	"github.com/kolkstreams/kolk/topology"
)

var isOrdered = flag.Bool("ordered", false, "make the topology Ordered")

func init() {
	additions = append(additions, func(b *topology.Builder, _ string) {
		if *isOrdered {
			b.Ordered()
		}
	})
}
