package worker

import (
	"context"
	"errors"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// beginGrowthCheck is called before a commit. It asks for the partition counts in the background if
// a growth would make the changes of a task wrong.
func (w *Worker) beginGrowthCheck(ctx context.Context) {
	w.growthCheck = nil
	var inputs []*graph.Input // a task may still read a match that its pattern has given up
	for _, t := range w.tasks {
		if t.HasUncommitted() && t.Readers().MayMissGrowth() {
			inputs = append(inputs, t.sub.Inputs...)
		}
	}
	if len(inputs) == 0 {
		return
	}
	result := make(chan error, 1)
	w.growthCheck = result
	go func() {
		ctx, cancel := context.WithTimeout(ctx, w.env.TransactionTimeout/2)
		defer cancel()
		result <- w.env.Cluster.CheckGrowth(ctx, inputs)
	}()
}

// awaitGrowthCheck returns the result of the check, once. The records so far are sent meanwhile, so
// that it adds no round trip to the commit.
func (w *Worker) awaitGrowthCheck() error {
	result := w.growthCheck
	if result == nil {
		return nil
	}
	w.growthCheck = nil
	w.sink.flush()
	return <-result
}

// growthOf returns the growth for which a commit was aborted, or nil.
func growthOf(out exactlyonce.Outcome) error {
	if grown, ok := errors.AsType[*changelog.TopicError](out.Err); ok && errors.Is(out.Err, exactlyonce.ErrStage) {
		return grown
	}
	return nil
}

// checkGrowthOf implements engine.Env.CheckGrowth.
func (w *Worker) checkGrowthOf(topic string) error {
	ctx, cancel := context.WithTimeout(w.env.Context, w.env.TransactionTimeout/2)
	defer cancel()
	return w.env.Cluster.CheckGrowthOf(ctx, topic)
}

// postponeMisplaced rolls back, so that a misplaced record is checked again.
func (w *Worker) postponeMisplaced(t *Task, err error) {
	w.env.Log.Warn("a misplaced key waits; the records are processed again", "task", t.id(), "error", err)
	w.abort()
	w.backOff()
}
