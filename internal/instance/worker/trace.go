package worker

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/instance/group"
)

// trace returns the function that the engine calls before each record; nil if records are not
// traced. What the record causes is sent with the context of the trace. Changelog records are sent
// at a commit, so they have none.
func (t *Task) trace() func(*engine.Rec) func(error) {
	begin := t.worker.env.Trace
	if begin == nil {
		return nil
	}
	named := group.With(context.Background(), t.worker.env.Application)
	return func(r *engine.Rec) func(error) {
		topic, offset := t.Current().Source(r)
		in := &kgo.Record{
			Topic: topic, Partition: t.taskID.Partition, Offset: offset,
			Key: r.RawKey, Value: r.RawValue, Timestamp: time.UnixMilli(r.Time), Context: named,
		}
		for _, h := range r.Headers {
			in.Headers = append(in.Headers, kgo.RecordHeader{Key: h.Key, Value: h.Value})
		}
		ctx, done := begin(in, t.sub.Stateful())
		sink := t.Worker().sink
		sink.trace = ctx
		return func(err error) {
			sink.trace = nil
			if done == nil {
				return
			}
			// The engine calls this after it has recovered the panics of the record.
			panicked := current.Try(func() { done(err) })
			if panicked != nil {
				t.Worker().fail(fmt.Errorf("kolk: the done function of Hooks.OnProcess: %w", panicked))
			}
		}
	}
}
