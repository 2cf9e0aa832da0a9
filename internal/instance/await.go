package instance

import (
	"context"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/sender"
	"github.com/kolkstreams/kolk/internal/instance/worker"
	"github.com/kolkstreams/kolk/internal/state"
)

// Sender returns the producer for the inputs.
func (in *Instance) Sender() (*sender.Sender, error) {
	if in.env.IsTrial() {
		return nil, fmt.Errorf("%s is a version in a dual run that writes no real topic; send through the live version",
			in.env.Application)
	}
	return in.sender, nil
}

// Graph implements query.Instance.
func (in *Instance) Graph() *graph.Graph { return in.env.Graph }

// CheckMark implements query.Instance.
func (in *Instance) CheckMark(ctx context.Context, m state.Mark) error {
	return in.sender.Check(ctx, m)
}

// Await implements query.Instance.
func (in *Instance) Await(ctx context.Context, q *state.Question) (found []state.Found, err error) {
	if in.env.Guarantee == exactlyonce.ExactlyOnce {
		for _, w := range in.workers {
			w.Unblock(q.Unblock)
		}
	}
	tasks, err := in.awaitTasks(ctx, q)
	switch {
	case err != nil:
		return nil, err
	case q.Op == state.OpChosen:
		return in.chosenEnds(ctx, tasks, q.Next)
	case q.Op == state.OpSettle:
		for i, m := range q.After {
			e, err := tasks[i].Settle(ctx, m, state.NextOf(q.Since, m.Partition), q.OtherCalls)
			if found = append(found, e); err != nil {
				return nil, err
			}
		}
	}
	for _, topic := range q.Next {
		if in.globals.Partitions(topic) > 0 && in.env.IsTrial() {
			return nil, errOnlyLive(topic)
		}
		marks, err := in.env.Sent(ctx, topic, q.After)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", state.ErrUnreachable, err)
		}
		for _, m := range marks {
			found = append(found, m.Entry())
		}
	}
	return found, nil
}

func errOnlyLive(topic string) error {
	return fmt.Errorf("%w: in a dual run only the live version writes %s; ask that version", state.ErrQuestion, topic)
}

// awaitTasks returns the task of each mark of q.After, when all have committed.
func (in *Instance) awaitTasks(ctx context.Context, q *state.Question) (tasks []*worker.Task, err error) {
	var results []chan error
	for _, m := range q.After {
		t := in.readerOf(m)
		if t == nil {
			return nil, fmt.Errorf("%w: no task of instance %s reads %s/%d", state.ErrMoved, in.Process(), m.Topic, m.Partition)
		}
		result, err := t.Await(ctx, m, q.OtherCalls)
		if tasks = append(tasks, t); err != nil {
			return nil, err
		} else if result != nil {
			results = append(results, result)
		}
	}
	for _, result := range results {
		select {
		case err = <-result:
		case <-ctx.Done():
			err = context.Cause(ctx)
		}
		if err != nil {
			return nil, err
		}
	}
	return tasks, nil
}

func (in *Instance) readerOf(m state.Mark) *worker.Task {
	for _, sub := range in.env.Cluster.Resolved().Subs {
		if slices.ContainsFunc(sub.Inputs, func(i *graph.Input) bool { return i.Full(in.env.Application) == m.Topic }) {
			return in.TaskAt(sub, m.Partition)
		}
	}
	return nil
}

// chosenEnds answers state.OpChosen.
func (in *Instance) chosenEnds(ctx context.Context, tasks []*worker.Task, among []string) (
	found []state.Found, err error) {
	topics := slices.DeleteFunc(slices.Clone(among), func(topic string) bool {
		return !slices.ContainsFunc(tasks, func(t *worker.Task) bool { return t.MayHaveChosen(topic) })
	})
	if len(topics) == 0 {
		return nil, nil
	} else if in.env.IsTrial() {
		return nil, errOnlyLive(topics[0])
	}
	ends, err := in.env.Cluster.EndsOf(ctx, cluster.Written, slices.Compact(slices.Sorted(slices.Values(topics))))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", state.ErrUnreachable, err)
	}
	for topic := range ends {
		for p, end := range ends[topic] {
			if end > 0 {
				found = append(found, state.Mark{Topic: topic, Partition: p, Next: end}.Entry())
			}
		}
	}
	return found, nil
}
