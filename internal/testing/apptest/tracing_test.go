//go:build scenarios

package apptest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/tracing"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/propagation"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"
)

// A record continues its trace until it reaches a task with state. That task begins a new trace, with a
// link to the first one. Changelogs know nothing of traces.
func TestTracesGoThroughRepartitionTopicsAndNotIntoChangelogs(t *testing.T) {
	t.Parallel()
	const given = "0af7651916cd43dd8448eb211c80319c"
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		exporter := tracetest.NewInMemoryExporter()
		tracer := tracing.New(sdktrace.NewTracerProvider(sdktrace.WithSyncer(exporter)), propagation.TraceContext{})
		c := w.Config("count")
		c.Hooks = &kolk.Hooks{OnProcess: tracer.Process}
		c.Kafka = []kgo.Opt{kgo.WithHooks(tracer)}
		r := w.Start(countingValues(), c).Ready()
		in := &kgo.Record{Topic: "words", Key: []byte("k"), Value: []byte("v"), Timestamp: time.UnixMilli(1_700_000_000_000),
			Headers: []kgo.RecordHeader{{Key: "traceparent", Value: []byte("00-" + given + "-b7ad6b7169203331-01")}}}
		if err := w.Client.ProduceSync(w.T.Context(), in).FirstErr(); err != nil {
			t.Fatal(err)
		}
		w.Settled("count", "words", "count-counts-repartition")
		w.Wait(time.Second)
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}

		names := map[trace.SpanID]string{{0xb7, 0xad, 0x6b, 0x71, 0x69, 0x20, 0x33, 0x31}: "the producer"}
		for _, s := range exporter.GetSpans() {
			names[s.SpanContext.SpanID()] = s.Name
		}
		var got []string
		for _, s := range exporter.GetSpans() {
			text := s.Name
			if topic, ok := strings.CutSuffix(text, " process"); ok &&
				!(slices.Contains(s.Attributes, attribute.String("messaging.destination.name", topic)) &&
					slices.Contains(s.Attributes, attribute.String("messaging.consumer.group.name", "count"))) {
				t.Errorf("span %s does not name its topic and its group: %v", text, s.Attributes)
			}
			if s.SpanContext.TraceID().String() == given {
				text += " in the given trace"
			}
			if s.Parent.IsValid() {
				text += ", child of " + names[s.Parent.SpanID()]
			}
			for _, l := range s.Links {
				text += ", linked to " + names[l.SpanContext.SpanID()]
			}
			got = append(got, text)
		}
		slices.Sort(got)
		want := []string{
			"count-counts-repartition process, linked to count-counts-repartition publish",
			"count-counts-repartition publish in the given trace, child of words process",
			"totals publish, child of count-counts-repartition process",
			"words process in the given trace, child of the producer",
		}
		if !slices.Equal(got, want) {
			t.Errorf("spans\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
		hasTrace := func(h kgo.RecordHeader) bool { return h.Key == "traceparent" }
		for topic, isTraced := range map[string]bool{"totals": true, "count-counts-changelog": false} {
			for _, r := range w.Read(topic) {
				if slices.ContainsFunc(r.Headers, hasTrace) != isTraced {
					t.Errorf("%s: headers %s", topic, fmt.Sprint(r.Headers))
				}
			}
		}
	})
}
