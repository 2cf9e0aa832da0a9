package engine

import (
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// newDrops returns the counters of a task whose queues and current record exist.
func (t *Task) newDrops() drops.Counters {
	e := &t.env
	return drops.New(drops.Config{App: e.App, Sub: t.Sub, Partition: t.Partition, Current: &t.current, Queues: t.queues,
		Log: e.Log, OnDecode: e.OnDecode, OnProcess: e.OnProcess, OnProduce: e.OnProduce, IsReplay: e.IsReplay,
		HasMaxAhead: e.MaxAhead > 0, HasOtherProducers: e.HasOtherProducers, Wall: e.Wall, Partitions: e.Partitions,
		Lateness: t.lateness, Dropped: e.Dropped, Missed: e.Missed, DeadLettered: e.DeadLettered,
		// Env.Output changes when the task moves to another worker.
		Emit: func(topic string, partition int32, key, value []byte, at int64, headers []Header) error {
			return e.Output.Emit(topic, partition, key, value, at, headers)
		}})
}

// Losses returns the losses of all operators: see drops.Counters.Losses.
func (t *Task) Losses() []drops.Loss { return t.drops.Losses(t.NudgedTo() >= 0) }

// lateness compares the event time of a dropped record with the clocks.
func (t *Task) lateness(at int64) drops.Lateness {
	return drops.Lateness{Behind: t.streamTime - at, FollowsNudge: t.isNudgedPast(at), End: *t.ending.goal}
}

// isNudgedPast reports whether a clock is past a time, but no further than the last nudge. Once
// records have moved it further, a record of that time would be late without the nudge too.
func (t *Task) isNudgedPast(at int64) bool {
	for _, o := range t.times {
		if at < o.Now() && o.Now() <= t.NudgedTo() {
			return true
		}
	}
	return false
}

// Strays returns the nodes of drops.Counters.Stray, unless the samples of the inputs explain their
// keys.
func (t *Task) Strays() []*graph.Node {
	for _, p := range t.partitionChecks {
		if p != nil && p.Misplaced > 0 {
			return nil
		}
	}
	return t.drops.Strays()
}
