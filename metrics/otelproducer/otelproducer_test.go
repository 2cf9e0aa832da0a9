package otelproducer_test

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/kolkstreams/kolk/metrics"
	"github.com/kolkstreams/kolk/metrics/otelproducer"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"
)

// fixed is a source whose metrics do not change.
type fixed metrics.Snapshot

func (f fixed) Metrics() metrics.Snapshot { return metrics.Snapshot(f) }

func TestReaderCollectsAllMetrics(t *testing.T) {
	started := time.Unix(1_700_000_000, 0)
	reader := metric.NewManualReader(metric.WithProducer(otelproducer.New(fixed{Application: "shop", Started: started,
		Families: []metrics.Family{
			{Name: "kolk_commit_duration_seconds", Help: "Time to commit.", Kind: metrics.Histogram, Unit: metrics.Seconds,
				Labels: []string{"result"}, Series: []metrics.Series{{Values: []string{"ok"},
					Distribution: metrics.Distribution{Count: 6, Sum: 1.5, Bounds: []float64{0.1, 1}, Counts: []uint64{3, 2, 1}}}}},
			{Name: "kolk_operator_busy_seconds_total", Help: "Time.", Kind: metrics.Counter, Unit: metrics.Seconds,
				Labels: []string{"operator", "partition"}, Series: []metrics.Series{{Values: []string{"totals", "1"}, Value: 7}}},
			{Name: "kolk_store_bytes", Help: "Size.", Kind: metrics.Gauge, Unit: metrics.Bytes,
				Labels: []string{"store", "partition"}, Series: []metrics.Series{{Values: []string{"colors", ""}, Value: 70}}},
			{Name: "kolk_without_series", Help: "Nothing yet.", Kind: metrics.Gauge},
		}})))
	metric.NewMeterProvider(metric.WithReader(reader))
	var got metricdata.ResourceMetrics
	if err := reader.Collect(t.Context(), &got); err != nil {
		t.Fatal(err)
	}
	if len(got.ScopeMetrics) != 1 {
		t.Fatalf("%d scopes", len(got.ScopeMetrics))
	}
	labels := func(kv ...string) attribute.Set {
		all := []attribute.KeyValue{attribute.String("application", "shop")}
		for i := 0; i < len(kv); i += 2 {
			all = append(all, attribute.String(kv[i], kv[i+1]))
		}
		return attribute.NewSet(all...)
	}
	want := []metricdata.Metrics{
		{Name: "kolk.commit.duration", Description: "Time to commit.", Unit: "s", Data: metricdata.Histogram[float64]{
			Temporality: metricdata.CumulativeTemporality,
			DataPoints: []metricdata.HistogramDataPoint[float64]{{Attributes: labels("result", "ok"), StartTime: started,
				Count: 6, Sum: 1.5, Bounds: []float64{0.1, 1}, BucketCounts: []uint64{3, 2, 1}}}}},
		{Name: "kolk.operator.busy", Description: "Time.", Unit: "s", Data: metricdata.Sum[float64]{
			Temporality: metricdata.CumulativeTemporality, IsMonotonic: true,
			DataPoints: []metricdata.DataPoint[float64]{{Attributes: labels("operator", "totals", "partition", "1"),
				StartTime: started, Value: 7}}}},
		{Name: "kolk.store", Description: "Size.", Unit: "By", Data: metricdata.Gauge[float64]{
			DataPoints: []metricdata.DataPoint[float64]{{Attributes: labels("store", "colors"),
				StartTime: started, Value: 70}}}},
	}
	ignoreTime := cmpopts.IgnoreFields(metricdata.DataPoint[float64]{}, "Time")
	ignoreTimes := cmpopts.IgnoreFields(metricdata.HistogramDataPoint[float64]{}, "Time", "Min", "Max")
	sets := cmp.Comparer(func(a, b attribute.Set) bool { return a.Equals(&b) })
	if diff := cmp.Diff(want, got.ScopeMetrics[0].Metrics, ignoreTime, ignoreTimes, sets); diff != "" {
		t.Error(diff)
	}
}

func TestCounterOfATaskHasItsOwnStartTime(t *testing.T) {
	returned := time.Unix(2000, 0)
	got, err := otelproducer.New(fixed{Started: time.Unix(1000, 0), Families: []metrics.Family{
		{Name: "kolk_input_records_total", Kind: metrics.Counter, Series: []metrics.Series{{Started: returned}}},
	}}).Produce(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if at := got[0].Metrics[0].Data.(metricdata.Sum[float64]).DataPoints[0].StartTime; !at.Equal(returned) {
		t.Errorf("the start time is %v, want %v", at, returned)
	}
}
