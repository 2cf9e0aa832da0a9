package instance

import (
	"context"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/sender"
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
func (in *Instance) Await(ctx context.Context, q *state.Question) (sent []state.Mark, err error) {
	if in.env.Guarantee == exactlyonce.ExactlyOnce {
		for _, w := range in.workers {
			w.Unblock(q.Unblock)
		}
	}
	var results []chan error
	for _, m := range q.After {
		result, err := in.awaitTask(ctx, m)
		if err != nil {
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
	for _, topic := range q.Next {
		if in.globals.Partitions(topic) > 0 && in.env.IsTrial() {
			return nil, fmt.Errorf("%w: in a dual run only the live version writes %s, the topic of the global table; "+
				"ask that version", state.ErrQuestion, topic)
		}
		marks, err := in.env.Sent(ctx, topic, q.After)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", state.ErrUnreachable, err)
		}
		sent = append(sent, marks...)
	}
	return sent, nil
}

func (in *Instance) awaitTask(ctx context.Context, m state.Mark) (chan error, error) {
	for _, sub := range in.env.Cluster.Resolved().Subs {
		if !slices.ContainsFunc(sub.Inputs, func(i *graph.Input) bool { return i.Full(in.env.Application) == m.Topic }) {
			continue
		}
		if t := in.TaskAt(sub, m.Partition); t != nil {
			return t.Await(ctx, m)
		}
	}
	return nil, fmt.Errorf("%w: no task of instance %s reads %s/%d", state.ErrMoved, in.Process(), m.Topic, m.Partition)
}
