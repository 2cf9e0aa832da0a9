package upgrade

import (
	"context"
	"sync"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/repair"
	"github.com/kolkstreams/kolk/internal/state"
)

// Past is what earlier runs of the application have left. It only fetches, and decides nothing.
type Past interface {
	Offsets
	Logs
}

// Repairs is what a Past also implements if it can tell which repairs are possible. Only a cluster
// does.
type Repairs interface {
	Situation(ctx context.Context) repair.Situation
}

// Offsets has the offsets of an application. A cluster, a savepoint and a local.Group each provide
// them. The methods with a context may send a request, and are called only if the answer matters.
type Offsets interface {
	// At returns the committed offset of an input. For a task that opens, only its own are known.
	At(topic string, partition int32) meta.Committed
	// Log returns the LogHash of a store's changelog, or 0 if it is not known.
	Log(d *state.Decl) uint16
	// Group returns all committed offsets, also those of former inputs. It waits for no transaction,
	// and gives the same answer until Stable is called. The caller must not change it.
	Group(ctx context.Context) ([]Offset, error)
	// Stable reads some offsets again. It fails for the moment if a transaction holds one of them.
	Stable(ctx context.Context, offsets []Offset) ([]Offset, error)
	// Beginning returns the offset to which a start position leads in a partition.
	Beginning(ctx context.Context, topic string, partition int32, at graph.Start) (int64, error)
}

// Logs answers questions about internal topics. Nil partitions stand for all of a topic.
type Logs interface {
	// HasRecords reports whether one of some partitions has a committed record.
	HasRecords(ctx context.Context, topic string, partitions []int32) (bool, error)
	// IsTrimmed reports whether one of some partitions begins after offset 0.
	IsTrimmed(ctx context.Context, topic string, partitions []int32) (bool, error)
	// Newest is ShapeLog.Newest for a partition of a store's changelog that has a record.
	Newest(ctx context.Context, d *state.Decl, partition int32, offsets int64, visit func(key, value []byte)) error
	// Unread returns the partitions of repartition topics that have committed records after the
	// committed offset, although the topology no longer reads the topic.
	Unread(ctx context.Context) ([]Unread, error)
	// Changelogs returns the full names of all stores that have a changelog, including the stores
	// of other versions of the application.
	Changelogs(ctx context.Context) ([]string, error)
}

// Offset is the committed offset of a partition.
type Offset struct {
	Topic     string
	Partition int32
	meta.Committed
	// IsOfFormerTopic is set if the offset was meant for a deleted topic of the same name.
	IsOfFormerTopic bool
}

// Unread is a partition of a repartition topic whose last records nobody has processed.
type Unread struct {
	Topic string // full name
	Meta  meta.Meta
}

// history reads a Past in the terms of a topology.
type history struct {
	Past
	app string
}

// situationIn returns a function that asks for the possible repairs, once and only if it is called.
func situationIn(ctx context.Context, past Past) func() repair.Situation {
	return sync.OnceValue(func() repair.Situation {
		if r, ok := past.(Repairs); ok {
			return r.Situation(ctx)
		}
		return repair.Situation{}
	})
}

// Task returns the committed offsets of a task's inputs, by index of the input.
func (h history) Task(s *graph.Sub, partition int32) []meta.Committed {
	return TaskOffsets(h.At, h.app, s, partition)
}

// TaskOffsets returns the committed offsets of a task's inputs, by index of the input.
func TaskOffsets(at func(string, int32) meta.Committed, app string, s *graph.Sub, partition int32) []meta.Committed {
	out := make([]meta.Committed, len(s.Inputs))
	for i, in := range s.Inputs {
		out[i] = at(in.Full(app), partition)
		out[i].Meta = out[i].Meta.ForInput(s, in)
	}
	return out
}

// All returns the offsets of Group without their partitions.
func (h history) All(ctx context.Context) ([]meta.Committed, error) {
	group, err := h.Group(ctx)
	out := make([]meta.Committed, len(group))
	for i := range group {
		out[i] = group[i].Committed
	}
	return out, err
}

// HasRecord reports whether a partition of a store's changelog has a committed record.
func (h history) HasRecord(ctx context.Context, d *state.Decl, partition int32) (bool, error) {
	return h.HasRecords(ctx, graph.LogTopic(h.app, d), []int32{partition})
}

// Used reports whether a repartition topic ever had a committed record.
func (h history) Used(ctx context.Context, o *graph.Output) (bool, error) {
	return h.wasUsed(ctx, o.Full(h.app))
}

func (h history) wasUsed(ctx context.Context, topic string) (bool, error) {
	isTrimmed, err := h.IsTrimmed(ctx, topic, nil) // records that were processed are deleted
	if isTrimmed || err != nil {
		return isTrimmed, err
	}
	return h.HasRecords(ctx, topic, nil)
}
