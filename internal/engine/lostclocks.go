package engine

import "github.com/kolkstreams/kolk/internal/engine/meta"

// rebuildClocks sets the clocks of a store's operator by the newest restored record.
func (t *Task) rebuildClocks(slot int) {
	o, newest := t.writers[slot], t.stores.NewestRestored(slot)
	// The changelog of a suppression has wall clock times, which would close all of its windows.
	if o == nil || t.Sub.Stores[slot].Layout.HasWallTimes {
		return
	}
	at := min(newest, t.carried.Past().Watermark()) // results after the watermark were not sent yet
	*o.now = max(*o.now, at)
	if t.limits.exist {
		*o.received, t.newest = max(*o.received, newest), max(t.newest, newest)
		t.streamTime = max(t.streamTime, at)
	}
	if key := meta.OperatorClock(t.Sub.Stores[slot].Name); t.carried.HasClock(key) {
		sent := t.carried.Clock(key)
		*sent = max(*sent, at-t.restored[slot].delay)
	}
}
