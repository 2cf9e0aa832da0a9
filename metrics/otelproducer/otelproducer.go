// Package otelproducer gives the metrics of an application to OpenTelemetry:
//
//	app, err := kolk.New(top, config)
//	...
//	reader := metric.NewPeriodicReader(exporter, metric.WithProducer(otelproducer.New(app)))
//	provider := metric.NewMeterProvider(metric.WithReader(reader))
//
// The metrics are those of docs/metrics.md. Their names have dots, and no unit and no "total" at
// the end: kolk_commit_duration_seconds is kolk.commit.duration with the unit s. OpenTelemetry's
// exporters for Prometheus turn them into the names of docs/metrics.md again, so the same
// dashboards fit.
package otelproducer

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/metrics"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/sdk/instrumentation"
	"go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"
)

// Source is implemented by *kolk.App.
type Source interface{ Metrics() metrics.Snapshot }

type producer struct{ from Source }

// New returns a producer of the metrics of an application. A reader takes it as an option. The API
// for instruments would not do: it has no histogram that is read and not written.
func New(app Source) metric.Producer { return producer{app} }

// Produce implements metric.Producer.
func (p producer) Produce(context.Context) ([]metricdata.ScopeMetrics, error) {
	s, now := p.from.Metrics(), time.Now()
	out := metricdata.ScopeMetrics{Scope: instrumentation.Scope{Name: "github.com/kolkstreams/kolk"}}
	for i := range s.Families {
		if f := &s.Families[i]; len(f.Series) > 0 {
			m := metricdata.Metrics{Description: f.Help, Data: data(&s, f, now)}
			m.Name, m.Unit = translate(f)
			out.Metrics = append(out.Metrics, m)
		}
	}
	return []metricdata.ScopeMetrics{out}, nil
}

// translate returns the name and the unit of a metric in the style of OpenTelemetry.
func translate(f *metrics.Family) (name, unit string) {
	name = strings.TrimSuffix(f.Name, "_total")
	switch f.Unit {
	case metrics.Seconds:
		unit = "s"
	case metrics.Bytes:
		unit = "By"
	}
	if unit != "" {
		name = strings.TrimSuffix(name, "_"+string(f.Unit))
	}
	return strings.ReplaceAll(name, "_", "."), unit
}

func data(s *metrics.Snapshot, f *metrics.Family, now time.Time) metricdata.Aggregation {
	if f.Kind == metrics.Histogram {
		out := metricdata.Histogram[float64]{Temporality: metricdata.CumulativeTemporality}
		for _, x := range f.Series {
			d := &x.Distribution
			out.DataPoints = append(out.DataPoints, metricdata.HistogramDataPoint[float64]{
				Attributes: attributes(s, f, x), StartTime: s.Started, Time: now,
				Count: d.Count, Sum: d.Sum, Bounds: d.Bounds, BucketCounts: d.Counts,
			})
		}
		return out
	}
	points := make([]metricdata.DataPoint[float64], len(f.Series))
	for i, x := range f.Series {
		points[i] = metricdata.DataPoint[float64]{
			Attributes: attributes(s, f, x), StartTime: cmp.Or(x.Started, s.Started), Time: now, Value: x.Value,
		}
	}
	if f.Kind == metrics.Counter {
		return metricdata.Sum[float64]{DataPoints: points, Temporality: metricdata.CumulativeTemporality, IsMonotonic: true}
	}
	return metricdata.Gauge[float64]{DataPoints: points}
}

func attributes(s *metrics.Snapshot, f *metrics.Family, x metrics.Series) attribute.Set {
	all := []attribute.KeyValue{attribute.String("application", s.Application)}
	for i, value := range x.Values {
		if value != "" {
			all = append(all, attribute.String(f.Labels[i], value))
		}
	}
	return attribute.NewSet(all...)
}
