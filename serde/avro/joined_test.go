package avro_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/avro"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

// The customers' keys have a schema that a Java program has registered. The keys of a repartition
// topic get the same one: with another id, equal keys would be in other partitions.
func TestRepartitionedKeysMeetTheirTable(t *testing.T) {
	reg, fake := seed(t, "customers-key", record("CustomerKey", idField))
	reg = reg.With(registry.AutoRegister())
	ids := avro.For[customerID](reg)
	customers := topology.NewTopic("customers", ids, avro.For[customer](reg))
	purchases := topology.NewTopic("purchases", serde.String(), avro.For[purchase](reg))
	names := topology.NewTopic("names", ids, serde.String())
	sums := topology.NewTopic("sums", ids, avro.For[bill](reg))

	b := topology.NewUnordered()
	b.Default(ids)
	table := b.Table("customers", customers, few)
	byCustomer := b.Stream(purchases).SelectKey(func(_ string, p purchase) customerID { return customerID{p.Customer} })
	byCustomer.Repartition("by-customer").JoinTable(table, func(_ purchase, c customer) string { return c.Name }).To(names)
	byCustomer.GroupByKey().Aggregate("sums", avro.For[int64](reg), few, func(_ customerID, p purchase, sum int64) int64 {
		return sum + p.Cents
	}).Join(table, func(sum int64, c customer) bill { return bill{c.Name, sum} }).To(sums)
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	d := topologytest.New(t, top, topologytest.Partitions(7))
	inCustomers, inPurchases, outNames, outSums := d.Input(customers), d.Input(purchases), d.Output(names), d.Output(sums)
	wantNames, wantSums := make(map[customerID]string), make(map[customerID]bill)
	for i := range 20 {
		id, name := customerID{fmt.Sprint("c", i)}, fmt.Sprint("name", i)
		inCustomers.Send(id, customer{name})
		inPurchases.Send(fmt.Sprint(i), purchase{id.ID, int64(i)})
		wantNames[id], wantSums[id] = name, bill{name, int64(i)}
	}
	if d := cmp.Diff(wantNames, outNames.Map()); d != "" {
		t.Errorf("stream and table: %s", d)
	}
	if d := cmp.Diff(wantSums, outSums.Map()); d != "" {
		t.Errorf("two tables: %s", d)
	}

	// Another version of the customers' schema changes nothing.
	at := serde.Target{Topic: "app-by-customer-repartition", Key: true, Use: serde.Owns, JoinedWith: "customers"}
	before := encode(t, bind(t, ids, at), customerID{"a"})
	fake.SeedSchema("customers-key", 2, 99, sr.Schema{Schema: record("Customer", idField)})
	if b := encode(t, bind(t, ids, at), customerID{"a"}); string(b) != string(before) {
		t.Errorf("the key %x became %x", before, b)
	}
}

// A repartition topic has keys already when the join is added. They cannot get another schema.
func TestRepartitionedKeysThatCannotMeet(t *testing.T) {
	reg, _ := seed(t, "customers-key", record("CustomerKey", idField))
	ids := avro.For[customerID](reg)
	at := serde.Target{Topic: "app-by-customer-repartition", Key: true, Use: serde.Owns}
	bind(t, ids, at)
	at.JoinedWith = "customers"
	_, err := serde.Bind(t.Context(), ids, at)
	if m := mismatch(t, err); m.Subject != "app-by-customer-repartition-key" ||
		!strings.Contains(m.Remedy, "another name") {
		t.Errorf("error %v", err)
	}
	at.Topic = "app-later-repartition"
	_, err = serde.Bind(t.Context(), avro.For[customerID](reg, registry.NeverRegister()), at)
	if m := mismatch(t, err); m.Version != 0 || !strings.Contains(m.Remedy, "the schema of subject customers-key") {
		t.Errorf("error %v", err)
	}
	at.JoinedWith = "orders" // without a schema yet
	bind(t, ids, at)
}

// mismatch returns the MismatchError in err.
func mismatch(t *testing.T, err error) *registry.MismatchError {
	t.Helper()
	m, ok := errors.AsType[*registry.MismatchError](err)
	if !ok {
		t.Fatalf("error %v", err)
	}
	return m
}
