package worker

import (
	"context"

	"github.com/kolkstreams/kolk/internal/engine"
)

// CatchUp is for a worker that has all tasks of its application. It reports whether they have done
// and committed all that follows from the records up to the last stable offsets. It brings commits
// and watermarks forward, so call it until then.
//
// pending has the agendas of the tasks.
func (w *Worker) CatchUp(ctx context.Context, stable func(topic string, p int32) int64) (pending []engine.Pending,
	ok bool) {
	result := make(chan []engine.Pending, 1)
	w.do(ctx, func() {
		switch {
		case w.state != processing || !w.hasReadAll(stable):
		case w.hasWork():
			w.commitNow = true
		case w.hasLastWatermarks(ctx):
			if all, ok := w.agendas(); ok {
				w.holdsWallTimers = false
				result <- all
			}
		}
	})
	select {
	case pending, ok = <-result:
	default:
	}
	return pending, ok
}

func (w *Worker) hasReadAll(stable func(topic string, p int32) int64) bool {
	g, tasks := w.env.Cluster.Resolved(), 0
	for _, s := range g.Subs {
		tasks += int(w.env.Cluster.Topics.Tasks(s))
	}
	for _, t := range w.tasks {
		reason := t.waitsFor(w.clock.uptime()).Reason
		w.holdsWallTimers = w.holdsWallTimers || reason == engine.Calls
		if t.sub != g.Sub(t.sub.ID) || reason != engine.NoInput {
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
	questions, now := make(map[*Task]*engine.Question), w.clock.uptime()
	for _, t := range w.tasks {
		if needs, err := t.Needs(now); err != nil {
			w.failed(t, err)
			return false
		} else if needs.Survey.Exists() || needs.Ends.Exists() {
			questions[t] = t.Question(now)
		}
	}
	if len(questions) == 0 {
		return true
	}
	s, err := w.env.Surveyor.Survey(ctx)
	return err == nil && !w.answer(questions, s)
}

// agendas returns false if a task fails.
func (w *Worker) agendas() (all []engine.Pending, ok bool) {
	for _, t := range w.tasks {
		pending, err := t.Agenda()
		if err != nil {
			w.failed(t, err)
			return nil, false
		}
		all = append(all, pending...)
	}
	return all, true
}
