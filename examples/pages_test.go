package examples

import (
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/metrics/otelproducer"
	"github.com/kolkstreams/kolk/metrics/promcollector"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/avro"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/tracing"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"go.opentelemetry.io/otel/sdk/metric"
)

// The pages of docs/ show these parts of programs, so they compile.

var _ = func(t *testing.T, version1, version2 *topology.Topology, lines topology.Topic[string, string]) {
	d := topologytest.New(t, version1)
	in := d.Input(lines)
	in.Send("", "the quick fox")
	if err := d.Upgrade(version2); err != nil {
		t.Fatal(err)
	}
	in.Send("", "the lazy dog")
}

var _ = func() {
	type TotalV1 struct{ Cents int64 }
	type Total struct{ Amount int64 }
	totals := serde.Converted(serde.JSON[Total](), serde.JSON[TotalV1](),
		func(old TotalV1) Total { return Total{Amount: old.Cents} })
	_ = totals
}

var _ = func(visits topology.Stream[string, string]) {
	visits.
		GroupBy(func(_, page string) string { return page }, topology.HotKeys()).
		Count("views", store.FiniteKeys(100_000))
}

var _ = func() {
	type Customer = string
	customers := topology.JSONTopic[Customer]("customers").LoadFirst()
	_ = customers
}

var _ = func(reg *registry.Registry) {
	type Order struct {
		ID       string `avro:"id"`
		Amount   int64  `avro:"amount,alias=cents"`
		Currency string `avro:"currency,default=EUR"`
	}
	_ = avro.For[Order](reg)
}

var _ = func() {
	type Order struct{ At time.Time }
	type Customer = string
	orders := topology.JSONTopic[Order]("orders").TimedBy(func(_ string, o Order) time.Time { return o.At })
	customers := topology.JSONTopic[Customer]("customers").Repartitioned()
	_, _ = orders, customers
}

var _ = func() {
	_ = kolk.Config{
		// ...
		HTTP: kolk.HTTP{
			Listen: "10.0.0.7:8080",
			Token:  os.Getenv("TOKEN"), // a secret that all instances share
		},
	}
}

var _ = func(app *kolk.App) {
	prometheus.MustRegister(promcollector.New(app))
	http.Handle("/metrics", promhttp.Handler())

	http.Handle("/livez", app.Live())
	http.Handle("/readyz", app.Ready())
	http.Handle("/startupz", app.Started())
}

var _ = func(app *kolk.App, exporter metric.Exporter) *metric.MeterProvider {
	reader := metric.NewPeriodicReader(exporter, metric.WithProducer(otelproducer.New(app)))
	provider := metric.NewMeterProvider(metric.WithReader(reader))
	return provider
}

var _ = func(password string) {
	_ = kolk.Config{
		// ...
		Kafka: []kgo.Opt{
			kgo.DialTLS(),
			kgo.SASL(scram.Auth{User: "shop", Pass: password}.AsSha512Mechanism()),
		},
	}
}

var _ = func(config kolk.Config) kolk.Config {
	tracer := tracing.New(nil, nil) // the global provider and propagator
	config.Hooks = &kolk.Hooks{OnProcess: tracer.Process}
	config.Kafka = append(config.Kafka, kgo.WithHooks(tracer))
	return config
}
