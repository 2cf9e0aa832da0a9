package instance

import (
	"context"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/worker"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/stale"
	"github.com/kolkstreams/kolk/rebalance"
)

// The methods in this file implement query.Instance.

// Process returns the id of the instance, which it keeps over restarts.
func (in *Instance) Process() string { return in.env.Dir.Process() }

// Partitions returns the number of partitions of a topic; 0 if the topic is not known.
func (in *Instance) Partitions(topic string) int32 {
	return in.env.Cluster.Topics.Count(in.runningTopic(topic))
}

// runningTopic translates the name of a topic that a query has: see Config.Declared.
func (in *Instance) runningTopic(topic string) string {
	if in.env.Cluster.Topics.Count(topic) > 0 {
		return topic
	}
	return graph.RealTopic(in.env.Application, topic)
}

// Producers returns the hash that has probably placed the keys of an input.
func (in *Instance) Producers(ctx context.Context, topic string, mayWait bool) (_ graph.KeyHash, isSure bool) {
	topic = in.runningTopic(topic)
	if mayWait {
		if err := in.keys.Await(ctx, topic); err != nil {
			in.env.Log.Debug("the partitioner of an input is not known", "topic", topic, "error", err)
		}
	}
	return in.keys.Hash(topic)
}

// Ask asks a store of a task about the last commit. slot is the index of the store. isHere is false
// if this instance does not have the task; then visit was not called.
func (in *Instance) Ask(ctx context.Context, sub *graph.Sub, partition int32, slot int, q *state.Question,
	visit func(state.Found) bool) (isHere bool, err error) {
	t := in.TaskAt(sub, partition)
	if t == nil {
		return false, nil
	}
	if err := in.checkWatcher(q); err != nil {
		return true, err
	}
	// The group's client may learn of an eviction a minute after a worker, if its request to join is
	// lost.
	if slices.ContainsFunc(in.workers, (*worker.Worker).IsEvicted) {
		return true, fmt.Errorf("%w: the group has evicted instance %s", state.ErrMoved, in.Process())
	}
	if _, isBounded := stale.MaxAge(ctx); isBounded {
		if _, holds := in.Identity(); !holds { // another owner may have been committing for any time
			return true, fmt.Errorf("%w: instance %s has lost contact with its group", state.ErrMoved, in.Process())
		}
	}
	return true, t.Ask(ctx, in.runningSlot(sub, slot), q, visit)
}

// runningSlot translates the slot of a store that can be queried. Queries use the declared graph,
// and the tasks may lack one of its internal stores: see graph.Graph.Without.
func (in *Instance) runningSlot(sub *graph.Sub, slot int) int {
	return slices.Index(in.env.Graph.Sub(sub.ID).Stores, sub.Stores[slot])
}

// AskStandby asks a store of a standby or a warm-up, if it is as recent as ctx demands.
func (in *Instance) AskStandby(ctx context.Context, sub *graph.Sub, partition int32, slot int, q *state.Question,
	visit func(state.Found) bool) error {
	maxAge, _ := stale.MaxAge(ctx)
	id := rebalance.TaskID{Sub: sub.ID, Partition: partition}
	return in.tasks.standbys.Ask(ctx, id, in.runningSlot(sub, slot), q, maxAge, visit)
}

// AskGlobal asks a global table.
func (in *Instance) AskGlobal(ctx context.Context, store string, q *state.Question,
	visit func(state.Found) bool) error {
	if err := in.checkWatcher(q); err != nil {
		return err
	}
	return in.globals.Ask(ctx, store, q, visit)
}

// checkWatcher fails a watcher that has a value while the instance can learn of no change.
func (in *Instance) checkWatcher(q *state.Question) error {
	hasValue := q.Seen != nil && (q.HasWaited || q.Seen.Position >= 0)
	if hasValue && in.env.Cluster.IsCutOff() {
		return fmt.Errorf("%w: instance %s has lost contact with the brokers", state.ErrUnreachable, in.Process())
	}
	return nil
}

// Owner returns the instance to which the group has assigned a task. ok is false while the task is
// on its way.
func (in *Instance) Owner(sub *graph.Sub, partition int32) (o state.Owner, ok bool) {
	group := in.group.Load()
	if group == nil {
		return o, false
	}
	a := group.Assignment()
	for _, input := range in.env.Graph.Sub(sub.ID).Inputs {
		if p, ok := a.Owner(input.Full(in.env.Application), partition); ok {
			return state.Owner{Process: p.Process, URL: p.Host, IsHere: p.Process == in.Process()}, true
		}
	}
	return state.Owner{}, false
}
