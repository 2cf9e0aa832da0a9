package operator

import (
	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/serde"
)

// repairsOf returns the Repairs to which the serdes of a task's sources report. It is kept with the
// bound serdes, because both must outlast a rollback.
func repairsOf(t *engine.Context) *usertopic.Repairs {
	r, _ := t.Bound(serde.Target{}, (*usertopic.Repairs)(nil), func() (any, error) { return new(usertopic.Repairs), nil })
	return r.(*usertopic.Repairs)
}
