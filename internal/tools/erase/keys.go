package erase

import (
	"cmp"
	"context"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/instance/correction"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
)

// The journal has only the hash of a key. So the tools that repeat an erasure search the key among
// the owners of rows: see state.Decl.Owner.

// IsOf reports whether a correction was of the owner of a row.
func IsOf(e correction.Entry, owner []byte) bool {
	e.Tail = 0 // Owner has cut it off
	return e.Concerns(e.Store, owner)
}

// Owners returns the codec for the owners of a store's rows.
func Owners(ctx context.Context, app string, d *state.Decl) *text.Codec {
	at := serde.Target{Topic: graph.Changelog(app, cmp.Or(d.Layout.Erasure.Like, d)), Key: true, Use: serde.Owns}
	return text.NewCodec(ctx, d.OwnerSerde(), at)
}
