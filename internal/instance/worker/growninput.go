package worker

import (
	"context"
	"slices"
)

// checkGrowth is called before a commit. It returns an error if an input has grown, and a task may
// have made wrong changes since.
func (w *Worker) checkGrowth(ctx context.Context) error {
	if !slices.ContainsFunc(w.tasks, func(t *Task) bool { return t.HasUncommitted() && t.MayMissGrowth() }) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, w.env.TransactionTimeout/4)
	defer cancel()
	w.gate.open()
	defer w.gate.close()
	return w.env.Cluster.CheckGrowth(ctx)
}

// checkGrowthOf implements engine.Env.CheckGrowth.
func (w *Worker) checkGrowthOf(topic string) error {
	ctx, cancel := context.WithTimeout(w.env.Context, w.env.TransactionTimeout/4)
	defer cancel()
	return w.env.Cluster.CheckGrowthOf(ctx, topic)
}
