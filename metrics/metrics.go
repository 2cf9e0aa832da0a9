// Package metrics has the metrics of an application as plain data: what kolk.App.Metrics returns.
//
// Most programs do not use this package. Package promcollector gives the metrics to Prometheus, and
// package otelproducer gives them to OpenTelemetry:
//
//	prometheus.MustRegister(promcollector.New(app))
//
// All metrics are listed, with their units and labels, in docs/metrics.md.
package metrics

import "time"

// Snapshot has all metrics of an application at one moment.
type Snapshot struct {
	Application string    // is a label of all series
	Started     time.Time // when counters were zero
	Families    []Family  // sorted by name; also those without series
}

// Family is one metric with all of its series.
type Family struct {
	Name   string // in the style of Prometheus, such as "kolk_store_bytes"
	Help   string
	Kind   Kind
	Unit   Unit
	Labels []string // the names of the labels of each series
	Series []Series
}

// Kind says how the value of a metric changes.
type Kind int

// The kinds of metrics.
const (
	Gauge     Kind = iota // goes up and down
	Counter               // only goes up; begins at zero again after a restart
	Histogram             // counts events by size
)

// String returns the name of the kind in lower case.
func (k Kind) String() string { return [...]string{"gauge", "counter", "histogram"}[k] }

// Unit is the unit of a metric. It is also a part of the metric's name.
type Unit string

// The units of metrics. Most metrics have none, because they count things.
const (
	Seconds Unit = "seconds"
	Bytes   Unit = "bytes"
)

// Series is a value of a metric for one combination of labels.
type Series struct {
	Values       []string // of the labels, in the order of Family.Labels; an empty one counts as missing
	Value        float64  // of a gauge or counter
	Distribution Distribution
	// Started is when a counter of a task was zero: when the task came to this instance. If it is the
	// zero time, Snapshot.Started holds.
	Started time.Time
}

// Distribution counts events by size. It is the value of a histogram.
type Distribution struct {
	Count  uint64
	Sum    float64
	Bounds []float64 // the upper bounds of the buckets, ascending; the last bucket has none
	Counts []uint64  // events by bucket; one more than Bounds
}
