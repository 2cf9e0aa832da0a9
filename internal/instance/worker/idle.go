package worker

import (
	"context"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// With Config.CloseIdle stream time goes on without records. A worker cannot know what it could not
// fetch. So before it moves stream time, it asks the brokers where the inputs end, and whether
// records are on their way through repartition topics. Stream time goes on to the moment at which
// the question was asked: the answer proves that there were no records then.

// brokerRequest is a question to the brokers that a worker asks again and again.
type brokerRequest struct {
	isOpen bool      // the answer has not come yet
	next   time.Time // do not ask before
}

// askEvery is the shortest time between two questions of a worker for the ends of idle inputs.
const askEvery = time.Second

// untilIdle returns wait, or less if the stream time of a task is to go on before.
func (w *Worker) untilIdle(wait time.Duration) time.Duration {
	if w.env.CloseIdle == 0 || w.idle.isOpen {
		return wait
	}
	now := w.clock.uptime()
	for _, t := range w.tasks {
		due, err := t.IdleDue(now)
		if err != nil {
			w.failed(t, err)
			return 0
		}
		if due-now < wait.Milliseconds() {
			wait = max(0, time.Duration(due-now)*time.Millisecond, time.Until(w.idle.next))
		}
	}
	return wait
}

// askIdle asks whether tasks whose stream time is due to go on are at the ends of their inputs. The
// answer is waited for in the background.
func (w *Worker) askIdle() {
	if w.env.CloseIdle == 0 || w.idle.isOpen || w.state != processing || time.Now().Before(w.idle.next) {
		return
	}
	asked := w.clock.uptime()
	var idle []*Task
	for _, t := range w.tasks {
		due, err := t.IdleDue(asked)
		if err != nil {
			w.failed(t, err)
			return
		}
		if due <= asked {
			idle = append(idle, t)
		}
	}
	if len(idle) == 0 {
		return
	}
	w.idle = brokerRequest{isOpen: true, next: time.Now().Add(min(w.env.CloseIdle, askEvery))}
	w.env.Host.Go(func() {
		ends, err := w.env.inputEnds(w.env.Context, idle)
		w.post(func() {
			w.idle.isOpen = false
			if err != nil {
				w.env.Log.Debug("looking up the ends of idle inputs failed; trying again", "worker", w.index, "error", err)
				return
			}
			w.closeIdle(idle, ends, asked)
		})
	})
}

// closeIdle moves the stream time of tasks on to the moment at which the question was asked.
func (w *Worker) closeIdle(idle []*Task, ends map[*Task][]int64, asked int64) {
	for _, t := range idle {
		end, known := ends[t]
		if w.state != processing || !known || !slices.Contains(w.tasks, t) {
			continue
		}
		for n, i := range t.inputs {
			t.AtEnd(i, end[n])
		}
		w.calls.task.Store(t)
		moved, err := t.CloseIdle(asked)
		w.calls.task.Store(nil)
		if err != nil {
			w.failed(t, err)
			return
		}
		if moved {
			t.closedIdle, w.reports.hasCommit = time.Now(), true
			w.env.Log.Debug("stream time goes on without records", "task", t.id(), "stream_time", t.StreamTime())
		}
	}
}

// inputEnds returns the ends of the tasks' inputs, in the order of Task.inputs. A task is missing
// if records are under way to it.
func (env *Env) inputEnds(ctx context.Context, tasks []*Task) (map[*Task][]int64, error) {
	upstream := env.Cluster.NewUpstreamCheck()
	out := make(map[*Task][]int64, len(tasks))
	bySub := make(map[*graph.Sub]cluster.Ends)
	for _, t := range tasks {
		ends, ok := bySub[t.sub]
		if !ok {
			isDone, err := upstream.IsDone(ctx, t.sub)
			if err == nil && isDone {
				ends, err = env.Cluster.Ends(ctx, t.sub.Inputs)
			}
			if err != nil {
				return nil, err
			}
			bySub[t.sub] = ends
		}
		if ends == nil {
			continue
		}
		for _, i := range t.inputs {
			out[t] = append(out[t], ends[t.topic(i)][t.taskID.Partition])
		}
	}
	return out, nil
}
