package span

import "github.com/kolkstreams/kolk/internal/state"

// OpenAt implements state.Windowing.
func (w Windows) OpenAt(streamTime, newest int64) state.OpenWindows {
	at := Sub(streamTime, w.Grace())
	if streamTime < 0 || newest < 0 || newest <= w.Closed(at) {
		return state.OpenWindows{}
	}
	open := state.OpenWindows{Shape: w.Shape(), Overlaps: w.Overlaps(), First: max(0, w.Open(at)), Last: newest}
	if w.kind == Dated {
		open.Last, _ = w.calendar.Window(newest) // a row may be from before a change of the zone's rules
	}
	return open
}

// Continues implements state.Windowing. The store's format has the size and the offset, so these
// are equal.
func (w Windows) Continues(was state.OpenWindows) bool {
	// An update of the time zone database may move the bounds of a zone. The program has not changed
	// then, and nothing in it could get the old bounds back.
	if was.Shape == "" || was.Shape == w.Shape() {
		return true
	}
	if was.Overlaps || w.Overlaps() {
		return false
	}
	return w.Open(was.First) == was.First && w.Open(was.Last) == was.Last
}
