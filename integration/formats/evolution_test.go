package formats_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/integration/registry"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/avro"
	"github.com/kolkstreams/kolk/serde/jsonschema"
	"github.com/kolkstreams/kolk/serde/protobuf"
	kolkregistry "github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

func TestMain(m *testing.M) { kafka.Main(m) }

// Versions of what an application reads, keeps and writes.
type (
	order struct {
		Cents int64 `avro:"cents"`
	}
	orderWithShop struct {
		Cents int64  `avro:"cents"`
		Shop  string `avro:"shop,default=web"`
	}
	orderInText struct {
		Cents string `avro:"cents"`
	}
	total struct {
		Cents int64 `avro:"cents"`
	}
	totalWithOrders struct {
		Cents  int64 `avro:"cents"`
		Orders int64 `avro:"orders,default=0"`
	}
	totalWithLatest struct {
		Cents  int64  `avro:"cents"`
		Latest string `avro:"latest"`
	}
)

// shop is an application whose versions follow each other.
type shop struct {
	name     string
	cluster  *kafka.Cluster
	registry *kolkregistry.Registry
	dir      string
	client   *kgo.Client
}

// version starts a version of the application that reads In, keeps State and writes Out. It returns
// the first total for an order of 5 cents, or what Run returns before.
func version[In, State, Out any](t *testing.T, s shop, an In, add func(string, In, State) State,
	write func(State) Out) (result Out, err error) {
	t.Helper()
	orders := topology.NewTopic(s.name+"-orders", serde.String(), avro.For[In](s.registry))
	totals := topology.NewTopic(s.name+"-totals", serde.String(), avro.For[Out](s.registry, kolkregistry.AutoRegister()))
	b := topology.NewUnordered()
	b.Stream(orders).GroupByKey().Aggregate("sums", avro.For[State](s.registry), store.FiniteKeys(10), add).Stream().
		MapValues(write).To(totals)
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	app, err := kolk.New(top, kolk.Config{Application: s.name, Brokers: s.cluster.Seeds(), StateDir: s.dir, Workers: 1,
		Memory: 64 << 20, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- app.Run(ctx) }()
	if err := app.WaitReady(ctx); err != nil {
		return result, errors.Join(<-ended, ctx.Err())
	}
	r, err := orders.Record("ada", an)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.client.ProduceSync(ctx, r).FirstErr(); err != nil {
		t.Fatal(err)
	}
	records, err := kafka.ReadAtLeast(ctx, s.client, 1)
	if err != nil || len(records) != 1 {
		t.Fatalf("%d totals for one order: %v", len(records), err)
	}
	_, result, err = totals.Decode(records[0])
	if err != nil {
		t.Fatal(err)
	}
	cancel()
	return result, <-ended
}

// binds returns how to bind a serde to a topic, as an application does when it starts.
func binds[T any](t *testing.T, s serde.Serde[T]) func(serde.Target) error {
	return func(at serde.Target) error {
		_, err := serde.Bind(t.Context(), s, at)
		return err
	}
}

func TestSchemaChangesAtAStart(t *testing.T) {
	r, c := registry.Start(t), kafka.Shared(t)
	client, err := sr.NewClient(sr.URLs(r.URL), registry.LongTimeout())
	if err != nil {
		t.Fatal(err)
	}
	reg, err := kolkregistry.New(r.URL, registry.LongTimeout())
	if err != nil {
		t.Fatal(err)
	}
	name := c.Name(t)
	c.Topic(t, name+"-orders", 1)
	c.Topic(t, name+"-totals", 1)
	s := shop{name, c, reg, t.TempDir(), c.Client(t, kgo.ConsumeTopics(name+"-totals"),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()))}
	register := func(text string) {
		t.Helper()
		if _, err := client.CreateSchema(t.Context(), name+"-orders-value", sr.Schema{Schema: text}); err != nil {
			t.Fatal(err)
		}
	}
	register(`{"type":"record","name":"Order","fields":[{"name":"cents","type":"long"}]}`)

	first, err := version(t, s, order{5}, func(_ string, o order, sum total) total { return total{sum.Cents + o.Cents} },
		func(sum total) total { return sum })
	if err != nil || first.Cents != 5 {
		t.Fatalf("the first version: %+v, %v", first, err)
	}
	for _, r := range client.SetCompatibility(t.Context(), sr.SetCompatibility{Level: sr.CompatBackward},
		name+"-totals-value", name+"-sums-changelog-value") {
		if r.Err != nil {
			t.Fatal(r.Err)
		}
	}

	register(`{"type":"record","name":"Order","fields":[{"name":"cents","type":"long"},{"name":"shop","type":"string","default":"web"}]}`)
	type total totalWithOrders // the registry refuses a record whose name has changed
	add := func(_ string, o orderWithShop, sum total) total {
		return total{sum.Cents + o.Cents, sum.Orders + 1}
	}
	same := func(sum total) total { return sum }
	next, err := version(t, s, orderWithShop{5, "bonn"}, add, same)
	if err != nil || next != (total{10, 1}) {
		t.Fatalf("fields with defaults were added: %+v, %v, want the total of both versions", next, err)
	}

	refused := func(what string, err error, topic, field string) {
		t.Helper()
		m, ok := errors.AsType[*kolkregistry.MismatchError](err)
		if !ok || m.Topic != topic || m.Subject != topic+"-value" || !strings.Contains(m.Err.Error(), field) {
			t.Errorf("%s: %v, want an error that names topic %s and field %s", what, err, topic, field)
		}
	}
	_, err = version(t, s, orderInText{}, func(_ string, _ orderInText, sum total) total {
		return sum
	}, same)
	refused("a field that is read has another type", err, name+"-orders", "cents")
	_, err = version(t, s, orderWithShop{}, func(_ string, _ orderWithShop, sum totalWithLatest) totalWithLatest {
		return sum
	}, func(totalWithLatest) total { return total{} })
	refused("a field of the state has no default", err, name+"-sums-changelog", "latest")
	_, err = version(t, s, orderWithShop{}, add, func(total) totalWithLatest { return totalWithLatest{} })
	refused("a field that is written has no default", err, name+"-totals", "latest")

	// The same for the other formats, without an application.
	for topic, c := range map[string]struct {
		schema, field string
		bind          func(at serde.Target) error
	}{
		name + "-protobuf": {`syntax = "proto3"; package kinds; message Other {} message Kinds { string an_int32 = 2; }`,
			"an_int32", binds(t, protobuf.For[*Kinds](reg, kolkregistry.AutoRegister()))},
		name + "-json": {`{"type":"object","properties":{"Cents":{"type":"string"}}}`,
			"/Cents", binds(t, jsonschema.For[total](reg, kolkregistry.AutoRegister()))},
	} {
		format := sr.TypeProtobuf
		if strings.HasSuffix(topic, "json") {
			format = sr.TypeJSON
		}
		if _, err := client.CreateSchema(t.Context(), topic+"-value", sr.Schema{Schema: c.schema, Type: format}); err != nil {
			t.Fatal(err)
		}
		for _, r := range client.SetCompatibility(t.Context(), sr.SetCompatibility{Level: sr.CompatBackward},
			topic+"-value") {
			if r.Err != nil {
				t.Fatal(r.Err)
			}
		}
		refused(format.String(), c.bind(serde.Target{Topic: topic, Use: serde.Writes}), topic, c.field)
	}

	last, err := version(t, s, orderWithShop{5, "bonn"}, add, same)
	if err != nil || last != (total{15, 2}) {
		t.Errorf("the version before the refused ones: %+v, %v", last, err)
	}
}
