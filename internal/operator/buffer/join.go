package buffer

import (
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/rows"
)

// Join is the buffer of one side of a join of two streams.
type Join = rows.Join

// JoinKind is the kind of the store of one side of a join.
const JoinKind = "join"

// DeclareJoin completes the declaration of the store of one side of a join. key and value are the
// serdes of its records. retention is in ms.
func DeclareJoin(d *state.Decl, key, value any, retention int64) {
	d.Layout = state.Layout{Form: state.ByWindow, Key: key, Value: value, IsInternal: true, IsBare: true, IsAppended: true}
	d.Layout.Erasure.Refusal = "the changelog of a join of streams has no deletes, so a restore would bring the " +
		"records back; they expire after the window and its grace"
	d.Segmented = true
	d.Kind, d.Retention, d.Ends, d.Read = JoinKind, retention, nil, nil
	d.Beyond = 1 // a record whose age is exactly the retention can still find a partner
	d.Open = func(env state.Env) state.Live { return rows.NewJoin(d, env) }
}
