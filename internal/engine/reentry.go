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

// newReading returns the id of a meta.Reading that begins now. It is 0 for a recomputation, which
// takes all records: it may miss a row for which the application has replayed the record.
func (e *Env) newReading() int64 {
	if e.IsReplay || e.Wall == nil { // tests and benchmarks open tasks without a clock
		return 0
	}
	now, h := e.Wall(), fnv.New64a()
	fmt.Fprint(h, e.App, " ", now)
	return meta.ReadingID(now, h.Sum64())
}

// MayReenter reports whether a record of the task can have a Reentry.
func (t *Context) MayReenter() bool {
	return slices.ContainsFunc(t.Sub.Stores, func(d *state.Decl) bool { return d.Layout.IsByID })
}
