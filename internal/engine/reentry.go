package engine

import (
	"fmt"
	"hash/fnv"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
)

// ReplayHeader has the ID of the letter in a replayed record.
const ReplayHeader = input.ReplayHeader

// newReadings returns the carried.Config.Reading of a task. Without Replays, no pass begins.
func (t *Task) newReadings() func(input int) meta.Reading {
	e := &t.env
	if e.Replays == nil {
		return nil
	}
	h := fnv.New64a()
	fmt.Fprint(h, e.App, " ", e.Wall(), " ", e.IsReplay)
	id, knows := int64(h.Sum64()>>16)|1, e.Replays.Newest()
	return func(input int) meta.Reading {
		from, end := e.Replays.Range(t.inputs[input], t.Partition)
		return meta.Reading{ID: meta.Some(id), From: meta.Some(from), Knows: meta.Number{Value: knows, IsSet: knows > 0},
			End: meta.Number{Value: end, IsSet: end > 0}}
	}
}

// MayReenter reports whether a record of the task can have a Reentry.
func (t *Context) MayReenter() bool {
	return slices.ContainsFunc(t.Sub.Stores, func(d *state.Decl) bool { return d.Layout.IsByID })
}
