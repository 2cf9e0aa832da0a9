package worker

import (
	"context"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/cluster/control"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/serde"
)

// IsTrial reports whether the application must not write the real outputs.
func (env *Env) IsTrial() bool {
	if env.Pauses == nil {
		return graph.IsDual(env.Application)
	}
	return !env.Pauses.Order().Role.IsLive
}

// AwaitRole returns the role of the application, and refuses a dual run that is not prepared.
func (env *Env) AwaitRole(ctx context.Context) (*pause.Role, error) {
	err := env.Pauses.Await(ctx)
	r := &env.Pauses.Order().Role
	if err == nil && !r.IsStarted {
		err = &upgrade.Refusal{Err: upgrade.ErrIncompatible,
			Cause: fmt.Sprintf("%s is part of a dual run, as -dualrun- in its name says, and topic %s does not say "+
				"that it may start", env.Application, control.Topic(env.Application)),
			Step: "run `dualrun start` to its end, and grant READ and WRITE on the topic",
			Page: "docs/dual-run.md#start"}
	}
	return r, err
}

// hasOtherRole reports whether a cut-over has come since the task has bound its sinks and serdes.
func (t *Task) hasOtherRole() bool {
	r := t.role.Load()
	return r != nil && r.IsLive == t.worker.env.IsTrial()
}

// output returns the sink of the task.
func (t *Task) output() engine.Sink {
	w, isLive := t.Worker(), t.role.Load().IsLive
	if isLive && !(graph.IsDual(w.env.Application) && len(w.env.Graph.Between()) > 0) {
		return w.sink
	}
	return &redirect{t, isLive, make(map[string]detour)}
}

// redirect sends records for users' topics to the application's own copies. All results and dead
// letters of a task pass here.
type redirect struct {
	task    *Task
	isLive  bool
	detours map[string]detour // by topic
}

type detour struct {
	own        string // empty if there is no copy
	partitions int32
	isReal     bool // the topic itself gets the record
}

// Emit implements engine.Sink.
func (r *redirect) Emit(topic string, partition int32, key, value []byte, at int64, h []engine.Header) (err error) {
	s := r.task.Worker().sink
	d, ok := r.detours[topic]
	if !ok {
		if d, err = r.find(topic); err != nil {
			return &serde.Outage{Err: err}
		}
		r.detours[topic] = d
	}
	if d.isReal {
		err = s.Emit(topic, partition, key, value, at, h)
	}
	if d.own == "" || err != nil {
		return err
	}
	if partition >= d.partitions { // the real topic has grown
		partition %= d.partitions
	}
	return s.Emit(d.own, partition, key, value, at, h)
}

func (r *redirect) find(topic string) (d detour, err error) {
	env := r.task.worker.env
	own := graph.TrialTopic(env.Application, topic)
	isRepartition := func(o *graph.Output) bool { return o.Repartition && o.Full(env.Application) == topic }
	isInternal := topic == graph.DroppedTopic(env.Application) || slices.ContainsFunc(r.task.sub.Outputs, isRepartition)
	if isInternal || r.isLive && !env.Graph.Reads(env.Application, own) {
		return detour{isReal: true}, nil
	}
	d = detour{own, env.Cluster.Topics.Count(own), r.isLive}
	if d.partitions == 0 {
		ctx, cancel := context.WithTimeout(r.task.ctx, env.TransactionTimeout/4)
		defer cancel()
		d.partitions, err = env.Cluster.EnsureTrial(ctx, topic)
	}
	return d, err
}
