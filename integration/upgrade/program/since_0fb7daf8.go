package main

// Builds against earlier releases leave this file out.

import (
	"flag"
	"fmt"

	"github.com/kolkstreams/kolk/internal/testing/everystate"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

var (
	withTables   = flag.Bool("tables", false, "add the part with grouped tables")
	withPayments = flag.Bool("payments", false, "add the part on which scripts run commands")
	withSales    = flag.Bool("sales", false, "add a join and a count behind a repartition topic")
)

func init() {
	additions = append(additions, func(b *topology.Builder, app string) {
		if *withTables {
			everystate.AddTables(b, app)
		}
		if *withPayments {
			everystate.AddPayments(b, app, false)
		}
		if *withSales {
			addSales(b, app)
		}
	})
}

// addSales sends the price and the count of the article that is the value of an event.
func addSales(b *topology.Builder, app string) {
	topic := func(name string) topology.Topic[string, string] {
		return topology.NewTopic(app+"."+name, serde.String(), serde.String())
	}
	keys := store.FiniteKeys(100)
	sales := b.Stream(topic("events")).SelectKey(func(_, article string) string { return article }).Repartition("sales")
	sales.JoinTable(b.Table("prices", topic("prices"), keys), func(_, price string) string { return "price " + price }).
		To(topic("out"))
	sales.GroupByKey().Count("sold", keys).Stream().MapValues(func(n int64) string { return fmt.Sprint("count ", n) }).
		To(topic("out"))
}
