package engine

import (
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
)

// writeOpenWindows sets Part.Open for the stores in the metadata of an offset. Call it between two
// records.
func (t *Task) writeOpenWindows(m *meta.Meta) {
	for i := range m.Parts {
		m.Parts[i].Open = state.OpenWindows{} // the windows of a former part may close in another task
	}
	for slot, d := range t.Sub.Stores {
		if d.Windows == nil {
			continue
		}
		part := t.carried.PartOf(slot, m)
		if part == nil {
			continue
		}
		// An error stops the task. The offsets are right without the windows.
		times, hasRows, err := t.Observed(slot)
		if hasRows && err == nil {
			part.Open = d.Windows.OpenAt(part.StreamTime(), times.Latest)
		}
	}
}
