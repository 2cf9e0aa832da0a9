package worker

import (
	"context"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// CatchUp is for a worker that has all tasks of its application. It reports whether they have done
// and committed all that follows from the records up to the last stable offsets. It brings commits
// and watermarks forward, so call it until then.
//
// pending has the operators that wait for an event time, with that time.
func (w *Worker) CatchUp(ctx context.Context, stable func(topic string, p int32) int64) (pending map[string]int64,
	ok bool) {
	result := make(chan map[string]int64, 1)
	w.do(ctx, func() {
		switch {
		case w.state != processing || !w.hasReadAll(stable):
		case w.hasWork():
			w.commitNow = true
		case w.hasLastWatermarks(ctx):
			result <- w.pendingWork()
		}
	})
	select {
	case pending = <-result:
	default:
	}
	return pending, pending != nil
}

func (w *Worker) hasReadAll(stable func(topic string, p int32) int64) bool {
	g, tasks := w.env.Cluster.Resolved(), 0
	for _, s := range g.Subs {
		tasks += int(w.env.Cluster.Topics.Tasks(s))
	}
	for _, t := range w.tasks {
		if t.sub != g.Sub(t.sub.ID) || t.Advancing() || t.waitsForSerde() {
			return false
		}
		for _, i := range t.inputs {
			if t.Next(i) < stable(t.topic(i), t.taskID.Partition) {
				return false
			}
		}
	}
	return len(w.tasks) == tasks
}

func (w *Worker) hasLastWatermarks(ctx context.Context) bool {
	for _, t := range w.tasks {
		if t.HeldBack() > 0 {
			answers, err := w.env.Watermarks.ask(ctx)
			return err == nil && !w.takeWatermarks(answers)
		}
	}
	return true
}

// pendingWork returns nil if a task fails.
func (w *Worker) pendingWork() map[string]int64 {
	pending := make(map[string]int64)
	for _, t := range w.tasks {
		err := t.PendingWork(func(n *graph.Node, due int64) {
			if first, ok := pending[n.Name]; !ok || due < first {
				pending[n.Name] = due
			}
		})
		if err != nil {
			w.failed(t, err)
			return nil
		}
	}
	return pending
}
