package engine

import (
	"math"

	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// rebuildClocks sets the clocks of a store's operator by the newest restored record.
func (t *Task) rebuildClocks(slot int) {
	o, r := t.writers[slot], t.restored[slot]
	// The changelog of a suppression has wall clock times, which would close all of its windows.
	if o == nil || t.Sub.Stores[slot].Layout.HasWallTimes {
		return
	}
	at := min(r.newest, t.committedWatermark()) // results after the watermark were not sent yet
	*o.now = max(*o.now, at)
	if t.limits.exist {
		*o.received, t.newest = max(*o.received, r.newest), max(t.newest, r.newest)
		t.streamTime = max(t.streamTime, at)
	}
	if sent := t.clocks[meta.OperatorClock(t.Sub.Stores[slot].Name)]; sent != nil {
		*sent.at = max(*sent.at, at-r.delay)
	}
}

// committedWatermark returns the time at which a watermark held the task at its last commit. It
// returns the largest time if no committed offset has one.
func (t *Task) committedWatermark() int64 {
	for _, c := range t.env.Committed {
		if at, ok := c.Meta.Times.Stream.Get(); ok {
			return at
		}
	}
	return math.MaxInt64
}
