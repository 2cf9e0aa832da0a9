package instance

import (
	"context"
	"math"

	"github.com/kolkstreams/kolk/internal/cluster"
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
	all, p := current.NewReplays(c.Topics.ID), passAt(c, committed)
	until := p.owes
	if p.begins {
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
	switch {
	case !cluster.IsDenied(err):
		return all, err
	case p.owes > 0:
		return nil, replayed.Needed(err)
	case p.isRebuild:
		return all, replayed.IfAnnounced(ctx, c, c.Application, err)
	}
	return all, nil
}

// pass is what the offsets say of the present pass over the input.
type pass struct {
	owes   int64 // the time of the last replay that it may yet have to repeat, or 0
	begins bool  // in some partition
	// isRebuild is set if it begins everywhere, and not where an earlier release has stopped.
	isRebuild bool
}

func passAt(c *cluster.Cluster, committed cluster.GroupOffsets) (out pass) {
	var knows int64
	var isBehind, hasBegun bool
	repartitioned := int64(math.MaxInt64) // the event time that all tasks have read of these topics
	for _, in := range c.Resolved().Inputs() {
		topic := in.Full(c.Application)
		for n := range c.Topics.Count(topic) {
			at := committed.At(topic, n)
			switch reading := at.Meta.Source.Readings.Present; {
			case in.Repartition:
				repartitioned = min(repartitioned, at.Meta.PartitionTime)
			case in.IsInternal():
			case reading.ID.IsSet:
				hasBegun, knows = true, max(knows, reading.Knows.Or(0))
				isBehind = isBehind || at.Next < reading.End.Or(-1)
			default:
				out.begins = true
				out.isRebuild = out.isRebuild || at.Next < 0 || at.Meta.RestoredAt() > 0
			}
		}
	}
	out.isRebuild = out.isRebuild && !hasBegun
	if isBehind || repartitioned <= knows { // originals may also wait in repartition topics, or be sent there
		out.owes = knows
	}
	return out
}
