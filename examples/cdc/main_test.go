package main

import (
	"testing"

	"github.com/kolkstreams/kolk/debezium"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

func TestRevenue(t *testing.T) {
	b, totals := topology.New(), topology.NewTopic("totals", serde.JSON[group](), serde.JSON[*total]())
	revenue(b, "shop", nil).To(totals)
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	d := topologytest.New(t, top, topologytest.Partitions(3))
	orders, out := d.Input(topic[order]("shop.public.orders", nil)), d.Output(totals)
	customers := d.Input(debezium.JSON[int64, customer]("shop.public.customers"))
	customers.Send(7, debezium.Change[customer]{Op: debezium.Insert, After: &customer{Country: "NL"}})

	orders.SendBytes([]byte(`{"id":1}`),
		[]byte(`{"op":"c","after":{"id":1,"customer_id":7,"amount":"MDk=","placed_at":1700000000000000}}`))
	out.Next(group{"2023-11-14", "NL"}, &total{1, 12345})

	d.Restart()
	customers.Send(7, debezium.Change[customer]{Op: debezium.Update, After: &customer{Country: "BE"}})
	out.NextDeleted(group{"2023-11-14", "NL"})
	out.Next(group{"2023-11-14", "BE"}, &total{1, 12345})

	orders.Send(1, debezium.Change[order]{Op: debezium.Delete})
	out.NextDeleted(group{"2023-11-14", "BE"})
	out.None()
}
