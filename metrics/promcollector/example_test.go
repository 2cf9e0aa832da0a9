package promcollector_test

import (
	"fmt"
	"log"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kolkstreams/kolk/metrics"
	"github.com/kolkstreams/kolk/metrics/promcollector"
)

// exampleApp stands in for a *kolk.App.
type exampleApp struct{}

func (exampleApp) Metrics() metrics.Snapshot {
	return metrics.Snapshot{Application: "shop", Families: []metrics.Family{
		{Name: "kolk_paused", Kind: metrics.Gauge, Series: []metrics.Series{{Value: 1}}}}}
}

func ExampleNew() {
	registry := prometheus.NewRegistry()
	registry.MustRegister(promcollector.New(exampleApp{}))

	families, err := registry.Gather()
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(families[0].GetName(), families[0].GetMetric()[0].GetGauge().GetValue())
	// Output: kolk_paused 1
}
