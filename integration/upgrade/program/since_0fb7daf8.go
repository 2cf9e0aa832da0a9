package main

// Builds against earlier releases leave this file out.

import (
	"flag"

	"github.com/kolkstreams/kolk/internal/testing/everystate"
	"github.com/kolkstreams/kolk/topology"
)

var (
	withTables   = flag.Bool("tables", false, "add the part with grouped tables")
	withPayments = flag.Bool("payments", false, "add the part on which scripts run commands")
)

func init() {
	additions = append(additions, func(b *topology.Builder, app string) {
		if *withTables {
			everystate.AddTables(b, app)
		}
		if *withPayments {
			everystate.AddPayments(b, app, false)
		}
	})
}
