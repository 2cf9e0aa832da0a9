package worker

import (
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
)

// The inputs of an open task never change. When a pattern matches other topics, its tasks commit,
// and are opened again.

var errOutdated = errors.New("a pattern matches other topics now")

func (t *Task) isOutdated() bool {
	return t.worker.env.Cluster.Resolved().Sub(t.sub.ID) != t.sub || t.hasOtherRole()
}

// Replaces tells a task which one it is opened in place of.
func (t *Task) Replaces(old *Task) {
	isPlanned := old.isOutdated() || old.predatesBackfill(t.worker.env.Pauses.Order())
	t.continues = old.IsRunning() && isPlanned && !old.isDamaged()
}

// IsRunning reports whether the task is open, or only pauses to take up other matches or to
// confirm its offsets. The group must not move it to a standby for that.
func (t *Task) IsRunning() bool { return t.IsOpen() || t.continues || t.isConfirming.Load() }

// wait calls f until the brokers answer, or until the topic that f asks for may be gone.
func (o *opener) wait(what string, f func() error) error {
	return o.logs.wait(what, func() error {
		err := f()
		if cluster.IsGone(err) {
			o.env.Patterns.Wake()
		}
		if err != nil && o.isOutdated() {
			return errOutdated
		}
		return err
	})
}

// reopenOutdated has the tasks opened again whose patterns match other topics now.
func (w *Worker) reopenOutdated() {
	if !slices.ContainsFunc(w.tasks, (*Task).isOutdated) {
		return
	}
	if w.state == processing {
		w.commit()
	} else if w.hasWork() {
		w.abort()
	}
	outdated := slices.DeleteFunc(slices.Clone(w.tasks), func(t *Task) bool { return !t.isOutdated() })
	gone := make(map[string]bool)
	for _, t := range outdated {
		now := w.env.Cluster.Resolved().Sub(t.sub.ID).Inputs
		for _, in := range t.sub.Inputs {
			if !slices.ContainsFunc(now, func(x *graph.Input) bool { return x.Match == in.Match }) {
				gone[in.Name] = true
			}
		}
		w.callHooks(func() { w.env.Host.Reopen(t) }) // first, so that the stores stay open
		w.detach(t)
	}
	for topic := range gone {
		w.fetcher.RewindTopic(topic)
	}
}

// outdatedWithin is how long a task that cannot be opened waits for its pattern to give up a topic.
const outdatedWithin = 30 * time.Second

// becomesOutdated reports whether a task whose opening has failed can try again with other topics.
func (t *Task) becomesOutdated(err error) bool {
	patterns := t.worker.env.Patterns
	unbound, isUnbound := errors.AsType[*state.Unbound](err)
	if slices.ContainsFunc(t.sub.Inputs, (*graph.Input).IsMatch) &&
		(isUnbound || cluster.IsGone(err) || cluster.IsDenied(err)) {
		if isUnbound {
			patterns.Doubt(unbound.Topic)
		}
		patterns.Wake()
		for until := time.Now().Add(outdatedWithin); !t.isOutdated() && t.ctx.Err() == nil && time.Now().Before(until); {
			retry.Sleep(t.ctx, firstWait)
		}
	}
	return t.isOutdated()
}

// matchOf returns the match for which the worker reads a topic; its Anchor is nil if there is none.
func (w *Worker) matchOf(topic string) graph.Match {
	for _, r := range w.inputs.routes[topic] {
		return r.task.sub.Inputs[r.input].Match
	}
	return graph.Match{}
}

// isMatch implements exactlyonce.Config.MayVanish.
func (w *Worker) isMatch(topic string) bool { return w.matchOf(topic).Anchor != nil }

// dropVanished removes the matches from fetches that were deleted, made again, or denied.
func (w *Worker) dropVanished(fs kgo.Fetches) {
	vanished := make(map[string]bool)
	for _, f := range fs {
		for _, t := range f.Topics {
			m := w.matchOf(t.Topic)
			if m.Anchor != nil && (t.TopicID != [16]byte{} && t.TopicID != m.ID ||
				slices.ContainsFunc(t.Partitions, func(p kgo.FetchPartition) bool {
					return cluster.IsGone(p.Err) || cluster.IsDenied(p.Err)
				})) {
				vanished[t.Topic] = true
			}
		}
	}
	for topic := range vanished {
		for i := range fs {
			fs[i].Topics = slices.DeleteFunc(fs[i].Topics, func(t kgo.FetchTopic) bool { return t.Topic == topic })
		}
		w.env.Patterns.Wake()
		w.fetcher.RewindTopic(topic)
	}
}
