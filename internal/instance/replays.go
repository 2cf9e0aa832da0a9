package instance

import (
	"context"
	"fmt"
	"math"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/control"
	"github.com/kolkstreams/kolk/internal/cluster/replayed"
	"github.com/kolkstreams/kolk/internal/engine/current"
)

// readRoleAndReplays reads what commands have written, and tasks go by.
func (in *Instance) readRoleAndReplays(steps *startup, committed cluster.GroupOffsets) (err error) {
	env := in.env
	steps.begin(step{doing: "reading the control topic"})
	if _, err := env.AwaitRole(env.Context); err != nil { // a member that opens no task would take tasks away
		return err
	}
	steps.begin(step{doing: "reading which records were replayed"})
	return env.Cluster.Retry(env.Context, "replays", func() (err error) {
		env.Replays, err = readReplays(env.Context, env.Cluster, committed)
		return err
	})
}

// readReplays reads the replays that the present pass over the input has yet to repeat. Once is
// enough, because a pass repeats only those from before its beginning.
func readReplays(ctx context.Context, c *cluster.Cluster, committed cluster.GroupOffsets) (*current.Replays, error) {
	all := current.NewReplays(c.Topics.ID)
	until, begins := neededReplays(c, committed)
	if begins {
		until = math.MaxInt64
	}
	if until == 0 {
		return all, nil
	}
	err := replayed.Read(ctx, c, until, func(r *replayed.Replay) {
		at := committed.At(r.Original.Topic, r.Original.Partition)
		if r.CopyOffset != nil && *r.CopyOffset < at.Meta.Source.Readings.Present.From.Or(at.Next) {
			r.CopyOffset = nil // the pass reads neither the original nor the copy
		}
		r.AddTo(all)
	})
	if !cluster.IsDenied(err) {
		return all, err
	}
	if begins { // an application that has replayed nothing needs no right to this topic or to that one
		isNeeded, controlErr := control.NeedsReplays(ctx, c)
		if controlErr != nil && !cluster.IsDenied(controlErr) {
			return nil, controlErr
		}
		if !isNeeded {
			return all, nil
		}
	}
	return nil, fmt.Errorf("%w; grant READ on that topic, or replayed records would be missing from the results", err)
}

// neededReplays returns the time of the last replay that a pass has yet to repeat, or 0. begins is
// set if a task will begin a pass, and so needs all.
func neededReplays(c *cluster.Cluster, committed cluster.GroupOffsets) (until int64, begins bool) {
	var known int64
	isBehind := false
	behindRepartition := int64(math.MaxInt64) // the least event time
	for _, in := range c.Resolved().Inputs() {
		topic := in.Full(c.Application)
		for p := range c.Topics.Count(topic) {
			at := committed.At(topic, p)
			pass := at.Meta.Source.Readings.Present
			switch {
			case in.Repartition:
				behindRepartition = min(behindRepartition, at.Meta.PartitionTime)
			case !in.IsInternal():
				known, begins = max(known, pass.Knows.Or(0)), begins || !pass.ID.IsSet
				isBehind = isBehind || at.Next < pass.End.Or(-1)
			}
		}
	}
	if isBehind || behindRepartition <= known { // originals may also wait in these topics, or be sent there
		return known, begins
	}
	return 0, begins
}
