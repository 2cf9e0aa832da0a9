package batch

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/instance/pause"
)

// leastDelay is how long records may take to reach Kafka if MaxIdle is shorter. A service waits as
// long before it nudges a clock.
const leastDelay = 10 * time.Second

// lead runs all rounds, waits for the SQL sinks, and returns the last round.
func (j *job) lead(ctx context.Context) (pause.End, error) {
	end, err := j.runRounds(ctx)
	if err == nil {
		return end, j.awaitSinks(ctx, forEver)
	}
	if !errors.Is(err, ErrRefused) {
		return end, err
	}
	// Without this wait, the sinks of a job that is refused each night would never catch up.
	sinkErr := j.awaitSinks(ctx, stalledAfter)
	if ctx.Err() != nil {
		return end, ctx.Err()
	}
	if sinkErr != nil {
		err = fmt.Errorf("%w; also, %v", err, sinkErr)
	}
	return end, err
}

// runRounds returns the last round that it has begun.
func (j *job) runRounds(ctx context.Context) (end pause.End, err error) {
	end.Round = progress.FirstRound(0)
	for {
		remains, err := j.runRound(ctx, end)
		if err != nil {
			return end, err
		}
		next, isDone, err := j.nextRound(end.Round, remains)
		if err != nil || isDone {
			return end, err
		}
		goal := time.UnixMilli(next.Goal).UTC()
		// The records since endedAt are unread, however long ago that is by now.
		if goal.After(j.endedAt) && j.mode == ClosePast {
			return end, fmt.Errorf("%w: it is read, but the last results need the event time %s, "+
				"which is after the start of this run, so records that are sent until then could be late; "+
				"if the input continues, add --keep-open; if it has ended, add --allow-future",
				ErrRefused, goal.Format(time.RFC3339Nano))
		}
		if next.Goal > end.Round.Goal {
			j.log.Info("the input is read; advancing event time", "to", goal)
		}
		end.Round = next
		if j.mode == KeepOpen && next.Goal >= 0 {
			end.Goals = ownGoals(j.graph, next.Goal, remains)
		}
	}
}

// nextRound is progress.Round.Next for the job's mode.
//
// With KeepOpen, one round follows the first. It takes quiet tasks to the newest time of the input,
// as nudges do in a service. Without it, a timer in a quiet partition would hold back the windows
// downstream in every run. The round names no input, so a run that ends the input never resumes it.
func (j *job) nextRound(r progress.Round, tasks []progress.Remains) (next progress.Round, isDone bool, err error) {
	if j.mode != KeepOpen {
		r.Input = j.inputID()
		return r.Next(tasks)
	}
	newest := int64(-1)
	for _, t := range tasks {
		if t.IsBusy {
			return r, false, nil
		}
		newest = max(newest, t.Newest)
	}
	if r.Goal >= 0 {
		return r, true, nil
	}
	// Records of a later time may still be on their way to the quiet partitions. The goal also stays
	// before the records that cutEnds has left unread.
	arrived := j.endedAt.Add(-max(j.maxIdle, leastDelay))
	r.Goal = min(newest, arrived.UnixMilli())
	return r, r.Goal < 0, nil
}

// ownGoals returns the pause.End.Goals that take no sub-topology past the newest time of those that
// topics connect it with. The input of an unrelated pipeline may be a day ahead, and its time would
// fire time-outs whose records are yet to be delivered.
func ownGoals(g *graph.Graph, most int64, tasks []progress.Remains) map[int]int64 {
	f := graph.NewFlow(graph.Parents|graph.Repartitions|graph.Rereads, g.Subs...)
	neighbours := func(s *graph.Sub) (all []*graph.Sub) {
		for _, n := range s.Nodes {
			for _, m := range slices.Concat(f.Before[n], f.After[n]) {
				all = append(all, f.Sub[m])
			}
		}
		return all
	}
	goals := make(map[int]int64)
	for _, s := range g.Subs {
		connected, newest := graph.Walk(neighbours, s), int64(-1)
		for _, t := range tasks {
			if slices.ContainsFunc(connected, func(c *graph.Sub) bool { return c.ID == t.Sub }) {
				newest = max(newest, t.Newest)
			}
		}
		goals[s.ID] = min(newest, most)
	}
	return goals
}

// runRound repeats a round until all tasks have reported on it.
func (j *job) runRound(ctx context.Context, end pause.End) ([]progress.Remains, error) {
	for {
		err := j.lease.Move(ctx, j.request(&end))
		if err != nil {
			return nil, err
		}
		remains, err := remainsIn(j.lease.Acks, j.ends)
		if err != nil || remains != nil {
			return remains, err
		}
		if !retry.Sleep(ctx, time.Second) {
			return nil, ctx.Err()
		}
	}
}

// remainsIn returns the reports of tasks that have stopped; nil if the round must be repeated.
func remainsIn(acks []pause.Ack, ends pause.Offsets) (all []progress.Remains, err error) {
	if slices.ContainsFunc(acks, func(a pause.Ack) bool { return a.Epoch != acks[0].Epoch }) {
		return nil, nil // a task's former owner has overwritten one
	}
	for _, ack := range acks {
		if ack.Remains == nil {
			return nil, fmt.Errorf("%w: process %s does not report what its tasks have left to do; "+
				"stop it, or upgrade kolk there", ErrRefused, ack.Process)
		}
		all = append(all, *ack.Remains)
	}
	if len(shortOf(readBy(acks, ends), ends)) > 0 {
		return nil, nil // a pattern has yet to find the topic
	}
	return all, nil
}

// readBy returns how far tasks have read the topics of ends.
func readBy(acks []pause.Ack, ends pause.Offsets) pause.Offsets {
	read := make(pause.Offsets)
	for _, ack := range acks {
		for topic, next := range ack.Next {
			if ends[topic] != nil {
				read.Raise(topic, ack.Partition, next)
			}
		}
	}
	return read
}

// inputID returns the progress.Round.Input for the tasks as they have stopped. It covers the nodes
// too, because the depths of a committed round mean nothing in another topology.
func (j *job) inputID() int64 {
	h := fnv.New64a()
	fmt.Fprintln(h, readBy(j.lease.Acks, j.ends)) // fmt sorts maps
	for _, sub := range j.graph.Subs {
		for _, n := range sub.Nodes {
			fmt.Fprintln(h, n.Name)
		}
	}
	return int64(h.Sum64() >> 16) // it is stored like a time
}
