package engine

import (
	"github.com/kolkstreams/kolk/internal/engine/carried"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/inflight"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/engine/readers"
	"github.com/kolkstreams/kolk/internal/engine/stores"
)

// openParts opens the parts of a task. Each gets what it needs of Env, and the parts before it.
func (t *Task) openParts() error {
	e := &t.env
	t.queues = input.New(input.Config{App: e.App, Sub: t.Sub, Partition: t.Partition, Plan: e.Plan, MaxIdle: e.MaxIdle,
		MaxAhead: e.MaxAhead, CloseIdle: e.CloseIdle, AheadRecords: e.AheadRecords, HasOldEnds: e.HasOldEnds,
		KeepsAborted: e.KeepsAborted, IsReplay: e.IsReplay, ScratchDir: e.ScratchDir})
	t.current = current.New(current.Config{Task: t.ID, Partition: t.Partition, Topics: t.inputs, TopicID: e.TopicID,
		Drain: current.DrainOf(e.Context), Inputs: t.Sub.Inputs, Origin: t.queues.HeadOrigin})
	t.carried = carried.New(carried.Config{App: e.App, Sub: t.Sub, TopicID: e.TopicID, Committed: e.Committed,
		Former: e.Former, Reading: t.newReadings()})
	t.drops = drops.New(drops.Config{App: e.App, Sub: t.Sub, Partition: t.Partition, Current: &t.current, Queues: t.queues,
		Log: e.Log, OnDecode: e.OnDecode, OnProcess: e.OnProcess, OnProduce: e.OnProduce, IsReplay: e.IsReplay,
		HasMaxAhead: e.MaxAhead > 0, HasOtherProducers: e.HasOtherProducers, Wall: e.Wall, Partitions: e.Partitions,
		Lateness: func(at int64) drops.Lateness { return t.clocks.View().Lateness(at) },
		Dropped:  e.Dropped, Missed: e.Missed, DeadLettered: e.DeadLettered, KeepsDrops: e.KeepsDrops,
		// Env.Output changes when the task moves to another worker.
		Emit: func(topic string, partition int32, key, value []byte, at int64, headers []Header) error {
			return e.Output.Emit(topic, partition, key, value, at, headers)
		}})
	// The clocks are opened later, so a store must not ask for the time while it opens.
	err := t.stores.Open(stores.Config{App: e.App, Graph: e.Plan.Graph(), Sub: t.Sub, Partition: t.Partition,
		Context: e.Context, Current: &t.current, Queues: t.queues, Carried: &t.carried, Drops: &t.drops,
		Disk: e.Disk, Memory: e.Memory, Locations: e.Locations, Budget: e.Budget, KeepsAborted: e.KeepsAborted,
		Now: t.context().Clocks().WriteTime, StreamTime: t.context().Clocks().StoreTime})
	if err != nil {
		return err
	}
	t.calls.Open(inflight.Config{Sub: t.Sub, Current: &t.current, Queues: t.queues, Carried: &t.carried})
	t.clocks.Open(clocks.Config{Sub: t.Sub, Partition: t.Partition, Topics: t.inputs, Queues: t.queues,
		Current: &t.current, Carried: &t.carried, Drops: &t.drops, Stores: &t.stores, Calls: &t.calls,
		App: e.App, Plan: e.Plan, MaxIdle: e.MaxIdle, MaxAhead: e.MaxAhead, CloseIdle: e.CloseIdle, Leeway: e.Leeway,
		AheadRecords: e.AheadRecords, KeepsAborted: e.KeepsAborted, HasOldEnds: e.HasOldEnds,
		IgnoresDelays: e.IgnoresDelays, IsReplay: e.IsReplay, Wall: e.Wall,
		RoomForBookmarks: func(input int) int { return t.meta(input).RoomForBookmarks() },
		Yield:            func(items int, isResumed bool) bool { return e.Yield != nil && e.Yield(items, isResumed) }})
	t.readers.Open(readers.Config{Sub: t.Sub, Partition: t.Partition, Topics: t.inputs, Queues: t.queues,
		Current: &t.current, Carried: &t.carried, Drops: &t.drops, Stores: &t.stores, Clocks: &t.clocks, App: e.App,
		Log: e.Log, Plan: e.Plan, SkipRecords: e.SkipRecords, MaxIdle: e.MaxIdle, MaxAhead: e.MaxAhead, Leeway: e.Leeway,
		Wall: e.Wall, CheckWall: e.CheckWall, Partitions: e.Partitions, CheckGrowth: e.CheckGrowth, Replays: e.Replays})
	return nil
}
