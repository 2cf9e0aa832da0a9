package clocks

import (
	"github.com/kolkstreams/kolk/internal/engine/carried"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/inflight"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/engine/stores"
)

// Config is what the clocks of a task need from it.
type Config struct {
	Sub       *graph.Sub
	Partition int32
	Topics    []string // the full names of the inputs

	Queues  *input.Queues
	Current *current.Record
	Carried *carried.Facts
	Drops   *drops.Counters
	Stores  *stores.Set
	Calls   *inflight.Calls

	// RoomForBookmarks returns for how many more bookmarks the metadata of an input's offset has room.
	RoomForBookmarks func(input int) int

	// The rest are the fields of engine.Env. Yield must not be nil.
	App                                     string
	Plan                                    *progress.Plan
	MaxIdle, MaxAhead, CloseIdle, Leeway    int64
	AheadRecords                            int64
	KeepsAborted, HasOldEnds, IgnoresDelays bool
	IsReplay                                bool
	Wall                                    func() int64
	Yield                                   func(items int, isResumed bool) bool
}

// host is what all types of the package know of their task.
type host struct {
	env     Config
	sub     *graph.Sub
	queues  *input.Queues
	current *current.Record
	carried *carried.Facts
	drops   *drops.Counters
	stores  *stores.Set
	calls   *inflight.Calls

	hasPlannedLimits bool // see progress.Plan.HasLimits
	isOrdered        bool // the topology is ordered
	halt             halt

	hasUncommitted bool
}

// halt is what the clocks keep of a Stop, beside the goals of their gates.
type halt struct {
	rests, flushes bool
	restSince      int64 // wall clock, ms
}

func newHost(c Config) host {
	return host{env: c, sub: c.Sub, queues: c.Queues, current: c.Current, carried: c.Carried, drops: c.Drops,
		stores: c.Stores, calls: c.Calls, hasPlannedLimits: c.Plan.HasLimits(c.Sub), isOrdered: c.Plan.IsOneLog()}
}

func (h *host) partitionOf(input int) progress.TopicPartition {
	return progress.TopicPartition{Topic: h.env.Topics[input], Partition: h.env.Partition}
}

// noteChange says that the next commit has something to save, even without a record.
func (h *host) noteChange() { h.hasUncommitted = true }

func (h *host) noteChangeIf(is bool) { h.hasUncommitted = h.hasUncommitted || is }

func (h *host) endTransaction() { h.hasUncommitted = false }

// setHalt takes a Stop. If that ends a rest, it returns how many ms the rest has taken; else -1.
func (h *host) setHalt(s *Stop) (rested int64) {
	rested = -1
	if now := h.env.Wall(); !h.halt.rests {
		h.halt.restSince = now
	} else if !s.Rests {
		rested = max(0, now-h.halt.restSince)
	}
	h.halt.rests, h.halt.flushes = s.Rests, s.Flushes
	return rested
}
