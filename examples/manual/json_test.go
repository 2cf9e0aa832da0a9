package manual

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

func Example_json() {
	type order struct {
		CustomerID string
		Cents      int64
	}
	type charge struct{ Cents int64 }
	orders := topology.JSONTopic[order]("orders")
	b := topology.New()
	b.DefaultJSON()
	b.Stream(orders).
		Map(func(_ string, o order) (string, charge) { return o.CustomerID, charge{o.Cents} }).
		Repartition("by-customer"). // needs a serde for charge
		To(topology.JSONTopic[charge]("charges"))

	d := topologytest.Must(b.Build())
	d.Input(orders).SendBytes([]byte("o1"), []byte(`{"customer_id": "ann", "cents": 250.0}`))
	r := d.Records("charges")[0]
	fmt.Printf("%s %s\n", r.Key, r.Value)
	// Output:
	// ann {"Cents":250}
}

func Example_jsonOptions() {
	type order struct{ At time.Time }
	inUTC := serde.JSONWith[order](serde.TimesIn(time.UTC))
	orders := topology.NewTopic("orders", serde.String(), inUTC)

	fmt.Println(orders.Decode(&kgo.Record{Key: []byte("o1"), Value: []byte(`{"at": "2026-03-05 10:15:00"}`)}))
	// Output:
	// o1 {2026-03-05 10:15:00 +0000 UTC} <nil>
}
