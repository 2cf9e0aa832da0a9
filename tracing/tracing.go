// Package tracing follows records through an application with OpenTelemetry.
//
//	tracer := tracing.New(nil, nil) // the global provider and propagator
//	app, err := kolk.New(top, kolk.Config{
//		...
//		Hooks: &kolk.Hooks{OnProcess: tracer.Process},
//		Kafka: []kgo.Opt{kgo.WithHooks(tracer)},
//	})
//
// There is a span for each record that a task processes, and one for each record that follows from
// it. The headers of records carry the trace from topic to topic, also through repartition topics.
//
// Where a task has no state, a record continues the trace of its producer. A window or a join makes
// one result of many records, which may belong to many traces. So a task with state begins a new
// trace for each record, with a link to the trace that the record came with. Results that come
// later, from a timer or when a window closes without a record, have no span.
//
// Keys and values are not part of spans. Changelogs have no spans, and no headers of traces.
package tracing

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/plugin/kotel"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"github.com/kolkstreams/kolk/internal/instance/group"
)

// Tracer makes spans. It is a hook of the Kafka client too. Make one with New.
type Tracer struct {
	propagator propagation.TextMapPropagator
	child      *kotel.Tracer // continues the trace of a record
	linked     *kotel.Tracer // begins a new trace with a link
}

var (
	_ kgo.HookProduceRecordBuffered   = (*Tracer)(nil)
	_ kgo.HookProduceRecordUnbuffered = (*Tracer)(nil)
)

// New returns a Tracer. A nil provider or propagator stands for the global one at the time of the
// call.
func New(provider trace.TracerProvider, propagator propagation.TextMapPropagator) *Tracer {
	if provider == nil {
		provider = otel.GetTracerProvider()
	}
	if propagator == nil {
		propagator = otel.GetTextMapPropagator()
	}
	t := &Tracer{propagator: propagator}
	opts := []kotel.TracerOpt{
		kotel.TracerProvider(provider), kotel.TracerPropagator(t.propagator),
		kotel.KeyFormatter(func(*kgo.Record) (string, error) { return "", errNoKeys }),
	}
	t.child, t.linked = kotel.NewTracer(opts...), kotel.NewTracer(append(opts, kotel.LinkSpans())...)
	return t
}

var errNoKeys = errors.New("keys are not part of spans")

// mark is the key of a context that Process has returned.
type mark struct{}

// Process begins the span of a record. Set it as kolk.Hooks.OnProcess.
func (t *Tracer) Process(r *kgo.Record, hasState bool) (ctx context.Context, done func(error)) {
	name := group.Of(r.Context)
	r.Context = t.propagator.Extract(context.Background(), kotel.NewRecordCarrier(r))
	by := t.child
	if hasState {
		by = t.linked
	}
	ctx, span := by.WithProcessSpan(r)
	if span.IsRecording() { // kotel has the names of the conventions 1.18
		span.SetAttributes(attribute.String("messaging.destination.name", r.Topic))
		if name != "" {
			span.SetAttributes(attribute.String("messaging.consumer.group.name", name))
		}
	}
	return context.WithValue(ctx, mark{}, true), func(err error) {
		if err != nil {
			span.RecordError(err)
			span.SetStatus(codes.Error, err.Error())
		}
		span.End()
	}
}

func isTraced(r *kgo.Record) bool {
	return r.Context != nil && (r.Context.Value(mark{}) != nil || group.IsSending(r.Context))
}

// OnProduceRecordBuffered implements kgo.HookProduceRecordBuffered. It begins the span of a record
// that is sent, if the record follows from one with a span, or comes from App.Send.
func (t *Tracer) OnProduceRecordBuffered(r *kgo.Record) {
	if isTraced(r) {
		t.child.OnProduceRecordBuffered(r)
	}
}

// OnProduceRecordUnbuffered implements kgo.HookProduceRecordUnbuffered.
func (t *Tracer) OnProduceRecordUnbuffered(r *kgo.Record, err error) {
	if isTraced(r) {
		t.child.OnProduceRecordUnbuffered(r, err)
	}
}
