// Shop is a service that answers questions about its customers while it processes their orders.
//
// The problem: a shop wants to know three things. What does each region earn in an hour? Which
// orders did nobody pay? What has a customer bought so far? The first two go to topics. The third
// is asked by other services, whenever they need it. A database for these totals would be one more
// system to run, and after a crash it would differ from what was processed.
//
// The totals are in the state of the application. Each of its instances has a part of the state,
// and answers for all customers: it asks the instance that has the customer. With CloseIdle, the
// results of a quiet hour do not wait for the next order.
//
// These commands start three instances, in three terminals, and ask one of them:
//
//	go run ./shop -create 6
//	go run ./shop -listen 127.0.0.1:8090 -state-dir state-2
//	go run ./shop -listen 127.0.0.1:8091 -state-dir state-3
//	curl localhost:8090/customers/anna/total
//
// The same server has the web page at /, all stores at /stores, the metrics at /metrics, and the
// probes at /livez, /readyz and /startupz. deploy/kubernetes runs the program in a cluster. There
// it needs a TOKEN, since other machines can reach it.
package main

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"os"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

type (
	order struct {
		Customer string
		Cents    int64
	}
	payment  struct{ Cents int64 }
	customer struct{ Name, Region string }
	// bill is what a customer still has to pay for an order.
	bill struct {
		Customer string
		Cents    int64
	}
)

var (
	hours = window.Tumbling(time.Hour)

	orders    = topology.NewTopic("orders", serde.String(), serde.JSON[order]())       // by order number
	payments  = topology.NewTopic("payments", serde.String(), serde.JSON[payment]())   // by order number
	customers = topology.NewTopic("customers", serde.String(), serde.JSON[customer]()) // by customer number
	unpaid    = topology.NewTopic("unpaid-orders", serde.String(), serde.JSON[bill]()) // by order number
	revenue   = topology.NewTopic("revenue", window.KeySerde(serde.String(), hours), serde.Int64())
)

func open(o order, p *payment) bill {
	if p == nil {
		return bill(o)
	}
	return bill{o.Customer, o.Cents - p.Cents}
}

func add(sum, cents int64) int64 { return sum + cents }

// shop returns the topology, and the store with the total of each customer.
func shop() (*topology.Topology, store.KeyValueHandle[string, int64], error) {
	b := topology.New()
	placed := b.Stream(orders)
	placed.
		LeftJoin("paid-orders", b.Stream(payments), window.Following(30*time.Minute), open).
		FilterValues(func(b bill) bool { return b.Cents > 0 }).
		To(unpaid)

	byCustomer := placed.
		SelectKey(func(_ string, o order) string { return o.Customer }).
		Repartition("orders-by-customer")
	totals := byCustomer.
		MapValues(func(o order) int64 { return o.Cents }).
		GroupByKey(topology.AnyOrder()).
		Reduce("customer-totals", store.FiniteKeys(100_000), add)

	type sale struct {
		region string
		cents  int64
	}
	byCustomer.
		JoinTable(b.Table("customers", customers, store.FiniteKeys(100_000)),
			func(o order, c customer) sale { return sale{c.Region, o.Cents} }).
		Map(func(_ string, s sale) (string, int64) { return s.region, s.cents }).
		GroupByKey(topology.AnyOrder()).
		Windowed(hours).
		Reduce("revenue", add).
		Final().
		To(revenue)
	top, err := b.Build()
	return top, totals.Store(), err
}

// total answers with the total of a customer, in cents.
func total(totals store.KeyValueReader[string, int64]) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		cents, _, err := totals.Get(r.Context(), r.PathValue("id"))
		if err != nil { // for example during a long restore
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, cents)
	}
}

func service() cli.Service {
	top, totals, err := shop()
	return cli.Service{NoSideEffects: true, Topology: func() (*topology.Topology, error) { return top, err },
		Config: kolk.Config{Application: "shop", StateDir: "state", CloseIdle: time.Minute,
			Brokers: []string{cmp.Or(os.Getenv("KAFKA"), "localhost:9092")}, InstanceID: os.Getenv("POD_NAME"),
			HTTP: kolk.HTTP{Listen: "127.0.0.1:8080", Token: os.Getenv("TOKEN")},
		},
		Setup: func(_ context.Context, app *kolk.App) error {
			app.Handle("GET /customers/{id}/total", total(app.Store(totals)))
			return nil
		},
	}
}

func main() { cli.Main(service()) }
