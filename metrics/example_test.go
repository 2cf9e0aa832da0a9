package metrics_test

import (
	"fmt"

	"github.com/kolkstreams/kolk/metrics"
)

// An exporter for another monitoring system walks the families and their series.
func ExampleSnapshot() {
	snapshot := metrics.Snapshot{Application: "shop", Families: []metrics.Family{{ // in a service: app.Metrics()
		Name: "kolk_tasks", Kind: metrics.Gauge, Labels: []string{"state"},
		Series: []metrics.Series{{Values: []string{"running"}, Value: 4}},
	}}}
	for _, family := range snapshot.Families {
		for _, series := range family.Series {
			fmt.Println(family.Kind, family.Name, family.Labels, series.Values, series.Value)
		}
	}
	// Output: gauge kolk_tasks [state] [running] 4
}
