package examples

import (
	"net/http"
	"os"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/metrics/otelproducer"
	"github.com/kolkstreams/kolk/metrics/promcollector"
	"github.com/kolkstreams/kolk/tracing"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"go.opentelemetry.io/otel/sdk/metric"
)

// The pages of docs/ show these parts of programs, so they compile.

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
