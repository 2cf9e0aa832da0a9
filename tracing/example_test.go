package tracing_test

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/kolkstreams/kolk/tracing"
)

// A task without state continues the trace in a record's headers.
func ExampleNew() {
	spans := tracetest.NewSpanRecorder()
	tracer := tracing.New(trace.NewTracerProvider(trace.WithSpanProcessor(spans)), propagation.TraceContext{})

	// With Hooks.OnProcess set to tracer.Process, an App does this for each record.
	_, done := tracer.Process(&kgo.Record{Topic: "orders", Headers: []kgo.RecordHeader{
		{Key: "traceparent", Value: []byte("00-0123456789abcdef0123456789abcdef-0123456789abcdef-01")}}}, false)
	done(nil)

	span := spans.Ended()[0]
	fmt.Println(span.Name(), span.SpanContext().TraceID())
	// Output: orders process 0123456789abcdef0123456789abcdef
}
