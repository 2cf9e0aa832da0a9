package otelproducer_test

import (
	"context"
	"fmt"
	"log"

	"go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"

	"github.com/kolkstreams/kolk/metrics"
	"github.com/kolkstreams/kolk/metrics/otelproducer"
)

// exampleApp stands in for a *kolk.App.
type exampleApp struct{}

func (exampleApp) Metrics() metrics.Snapshot {
	return metrics.Snapshot{Application: "shop", Families: []metrics.Family{
		{Name: "kolk_paused", Kind: metrics.Gauge, Series: []metrics.Series{{Value: 1}}}}}
}

// A service gives the same option to metric.NewPeriodicReader, with its exporter.
func ExampleNew() {
	reader := metric.NewManualReader(metric.WithProducer(otelproducer.New(exampleApp{})))
	metric.NewMeterProvider(metric.WithReader(reader))

	var all metricdata.ResourceMetrics
	err := reader.Collect(context.Background(), &all)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(all.ScopeMetrics[0].Metrics[0].Name)
	// Output: kolk.paused
}
