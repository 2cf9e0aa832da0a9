package worker

import (
	"context"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// CatchUp is for a worker that has all tasks of its application. It reports whether they are at
// rest: they have done and committed all that follows from their records, and a survey moves no
// clock. It brings commits and surveys forward, so call it until then. Meanwhile the tasks rest as
// in a pause, because timers could make new work for ever.
//
// pending has the agendas of the tasks.
func (w *Worker) CatchUp(ctx context.Context) (pending []clocks.Pending, ok bool) {
	result := make(chan []clocks.Pending, 1)
	w.do(ctx, func() {
		switch w.setCatchingUp(true); {
		case w.state != processing:
		case !w.isIdle(): // else each line of dev with a sorted input would wait for askPrompt
			w.lanes[wholeSurveys].next = time.Time{}
		case w.hasWork():
			w.commitNow = true
		case w.isAtRest(ctx):
			if all, ok := w.agendas(); ok {
				w.setCatchingUp(false)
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

func (w *Worker) setCatchingUp(is bool) {
	if w.isCatchingUp != is {
		w.isCatchingUp = is
		w.clock.read()
		w.haltTasks()
	}
}

// isIdle reports whether all tasks are open, and have nothing to do.
func (w *Worker) isIdle() bool {
	g := w.env.Cluster.Resolved()
	return len(w.tasks) == w.env.taskCount(g) && !slices.ContainsFunc(w.tasks, func(t *Task) bool {
		reason := t.WaitsFor(w.clock.uptime()).Reason
		return t.sub != g.Sub(t.sub.ID) || reason != engine.NoInput && reason != engine.Paused
	})
}

// isAtRest reports whether a new survey shows all inputs committed, and moves no clock.
func (w *Worker) isAtRest(ctx context.Context) bool {
	questions, now := make(map[*Task]*engine.Question), w.clock.uptime()
	for _, t := range w.tasks {
		if _, err := t.Needs(now); err != nil {
			w.failed(t, err)
			return false
		}
		questions[t] = t.Question(now)
	}
	s, err := w.env.Surveyor.Survey(ctx)
	return err == nil && !w.answer(questions, s) && w.isIdle() &&
		progress.NewBarrier(w.env.Cluster.Resolved().Inputs()).Pass(s)
}

// agendas returns false if a task fails.
func (w *Worker) agendas() (all []clocks.Pending, ok bool) {
	for _, t := range w.tasks {
		pending, err := engine.Inspect(t.Task, clocks.View.Agenda)
		if err != nil {
			w.failed(t, err)
			return nil, false
		}
		all = append(all, pending...)
	}
	return all, true
}
