// Cdc sums the orders of a database by day and by the country of their customer.
//
// The problem: this query is too slow to run on the shop's database for each request.
//
//	SELECT placed_at::date, country, count(*), sum(amount)
//	FROM orders JOIN customers ON customers.id = customer_id GROUP BY 1, 2
//
// Debezium writes the changes of both tables to Kafka, and the program keeps the result up to date.
// If a customer moves, their orders move to the other country. Read the result at
// http://127.0.0.1:8080/stores/revenue.
//
// It writes no topic, so keep it running to try it:
//
//	go run ./cdc dev cdc/input.jsonl --serve --listen 127.0.0.1:8080
//
// "make cdc" runs the program with PostgreSQL and Debezium.
package main

import (
	"flag"
	"math/big"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/debezium"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// Only JSON without schemas needs the tags.
type order struct {
	CustomerID int64
	Amount     *big.Rat  `debezium:"scale=2"` // NUMERIC(12,2) NOT NULL
	PlacedAt   time.Time `debezium:"micros"`  // TIMESTAMP NOT NULL
}

type customer struct{ Country string }

type group struct{ Day, Country string }

type sale struct {
	Group group
	Cents int64
}

type total struct{ Orders, Cents int64 }

// topic returns the topic of a table. It is in Avro if there is a registry.
func topic[Row any](name string, reg *registry.Registry) topology.Topic[int64, debezium.Change[Row]] {
	if reg != nil {
		return debezium.Avro[int64, Row](name, reg)
	}
	return debezium.JSON[int64, Row](name)
}

func revenue(b *topology.Builder, prefix string, reg *registry.Registry) topology.Table[group, *total] {
	b.Default(serde.JSON[group]())
	b.Default(serde.JSON[sale]())
	bound := store.FiniteKeys(10_000_000)
	orders := debezium.Rows(b, topic[order](prefix+".public.orders", reg)).ToTable("orders", bound)
	customers := debezium.Rows(b, topic[customer](prefix+".public.customers", reg)).ToTable("customers", bound)
	return orders.
		JoinForeign("buyer", customers, func(_ int64, o *order) (int64, bool) { return o.CustomerID, true }, toSale).
		Stored("sales").
		GroupBy(func(_ int64, s sale) (group, int64) { return s.Group, s.Cents }).
		Aggregate("revenue", serde.JSON[*total](), store.FiniteKeys(1_000_000), add(1), add(-1))
}

func toSale(o *order, c *customer) sale {
	cents := new(big.Rat).Mul(o.Amount, big.NewRat(100, 1))
	return sale{group{o.PlacedAt.Format(time.DateOnly), c.Country}, cents.Num().Int64()}
}

// add returns a function that adds an order n times. A group without orders is deleted, as in SQL.
func add(n int64) func(group, int64, *total) *total {
	return func(_ group, cents int64, t *total) *total {
		if t == nil {
			t = new(total)
		}
		if t.Orders+n == 0 {
			return nil
		}
		return &total{t.Orders + n, t.Cents + n*cents}
	}
}

func main() {
	prefix := flag.String("topic-prefix", "shop", "topic.prefix of the connector")
	url := flag.String("registry", "", "URL of the schema registry, if the connector writes Avro")
	cli.Main(cli.Service{
		Topology: func() (*topology.Topology, error) {
			var reg *registry.Registry
			if *url != "" {
				var err error
				if reg, err = registry.New(*url); err != nil {
					return nil, err
				}
			}
			b := topology.New()
			revenue(b, *prefix, reg)
			return b.Build()
		},
		Config: kolk.Config{Application: "revenue-shop", Brokers: []string{"localhost:9092"}, StateDir: "state",
			HTTP: kolk.HTTP{Listen: "127.0.0.1:8080"},
		},
	})
}
