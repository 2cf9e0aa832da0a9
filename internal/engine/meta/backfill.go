package meta

import (
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/state"
)

// BackfillClock returns the name of the clock with the stamp of a store's last backfill: the wall
// clock at its pause, in ms.
func BackfillClock(d *state.Decl) string { return fmt.Sprintf("/filled/%08x", NameHash(d.Full())) }

// IsBackfilled reports whether some offsets have a BackfillClock. Part.Since of the store then
// holds alone, however new the repartition topics upstream are.
func IsBackfilled(d *state.Decl, offsets []Committed) bool {
	name := BackfillClock(d)
	return slices.ContainsFunc(offsets, func(c Committed) bool { return c.Meta.Clocks[name] > 0 })
}
