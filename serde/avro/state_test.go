package avro_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/avro"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/serde/registry/registrytest"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

type (
	customerID struct {
		ID string `avro:"id"`
	}
	customer struct {
		Name string `avro:"name"`
	}
	purchase struct {
		Customer string `avro:"customer"`
		Cents    int64  `avro:"cents"`
	}
	bill struct {
		Name  string `avro:"name"`
		Cents int64  `avro:"cents"`
	}
)

var few = store.FiniteKeys(1000)

// Tables with Avro keys and values must work in all kinds of stores. The test joins them by foreign
// key, reads them as a global table, restores them from their sources, and counts them by window.
// It uses many partitions.
//
// The schema of the customers' keys was written by hand. So it has another id than the schema of
// the Go type.
func TestTablesOfAvro(t *testing.T) {
	reg, fake := registrytest.New()
	fake.SeedSchema("customers-key", 1, 77, sr.Schema{
		Schema: `{"type":"record","name":"CustomerKey","doc":"by hand","fields":[{"name":"id","type":"string"}]}`,
	})
	reg = reg.With(registry.AutoRegister())
	ids := avro.For[customerID](reg)
	customers := topology.NewTopic("customers", ids, avro.For[customer](reg))
	purchases := topology.NewTopic("purchases", ids, avro.For[purchase](reg))
	bills := topology.NewTopic("bills", ids, avro.For[bill](reg))
	names := topology.NewTopic("names", ids, serde.String())
	hours := window.Tumbling(time.Hour)
	hourly := topology.NewTopic("hourly", window.KeySerde(ids, hours), avro.For[bill](reg))

	b := topology.NewUnordered()
	b.Default(avro.For[bill](reg))
	buyer := func(_ customerID, p purchase) (customerID, bool) { return customerID{p.Customer}, true }
	buyers := b.Table("customers", customers, few, topology.SourceIsChangelog())
	b.Table("purchases", purchases, few, topology.SourceIsChangelog()).
		JoinForeign("buyer", buyers, buyer, func(p purchase, c customer) bill { return bill{c.Name, p.Cents} }).
		To(bills)
	everywhere := b.GlobalTable("everywhere", customers, few)
	b.Stream(purchases).JoinGlobal(everywhere, buyer, func(_ purchase, c customer) string { return c.Name }).To(names)
	b.Stream(purchases).
		SelectKey(func(_ customerID, p purchase) customerID { return customerID{p.Customer} }).
		GroupByKey().
		Windowed(hours).
		Aggregate("sums", avro.For[bill](reg), func(k customerID, p purchase, sum bill) bill {
			return bill{k.ID, sum.Cents + p.Cents}
		}).
		To(hourly)
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	d := topologytest.New(t, top, topologytest.Partitions(7))
	inCustomers, inPurchases := d.Input(customers), d.Input(purchases)
	outBills, outNames, outHourly := d.Output(bills), d.Output(names), d.Output(hourly)

	want, wantNames, wantSums := make(map[customerID]bill), make(map[customerID]string), make(map[string]int64)
	for i := range 20 {
		inCustomers.Send(customerID{fmt.Sprint("c", i)}, customer{fmt.Sprint("name", i)})
	}
	buy := func(i int) {
		c := i % 20
		id, cents := customerID{fmt.Sprint("p", i)}, int64(10*i)
		inPurchases.Send(id, purchase{fmt.Sprint("c", c), cents})
		want[id], wantNames[id] = bill{fmt.Sprint("name", c), cents}, fmt.Sprint("name", c)
		wantSums[fmt.Sprint("c", c)] += cents
	}
	for i := range 30 {
		buy(i)
	}
	got, gotNames, gotHourly := outBills.Map(), outNames.Map(), outHourly.Map()
	d.Restart()
	for i := range 30 {
		buy(i + 30)
	}
	inCustomers.Send(customerID{"c3"}, customer{"new"})
	for i := 3; i < 60; i += 20 {
		want[customerID{fmt.Sprint("p", i)}] = bill{"new", int64(10 * i)}
	}
	for k, v := range outBills.Map() {
		got[k] = v
	}
	for k, v := range outNames.Map() {
		gotNames[k] = v
	}
	for k, v := range outHourly.Map() {
		gotHourly[k] = v
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("bills: %s", d)
	}
	if d := cmp.Diff(wantNames, gotNames); d != "" {
		t.Errorf("names: %s", d)
	}
	gotSums := make(map[string]int64)
	for k, v := range gotHourly {
		gotSums[k.Key.ID] += v.Cents
	}
	if d := cmp.Diff(wantSums, gotSums); d != "" {
		t.Errorf("sums: %s", d)
	}
	if _, ok := fake.GetSchema("app-sums-changelog-key", 1); !ok {
		t.Error("the changelog's keys have no subject")
	}
	if _, ok := fake.GetSchema("customers-key", 2); ok {
		t.Error("a second schema was registered for the customers' keys, though the first fits")
	}
}
