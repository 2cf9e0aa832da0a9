package state

// OpenWindows describes the windows of a store that can still get records. The zero value means
// that none of these has a row, or that nothing is known.
type OpenWindows struct {
	Shape       string // such as "hopping(1h0m0s,10m0s)" or "daily(Europe/Berlin)"
	Overlaps    bool   // a record is in several windows, so First and Last do not show all bounds
	First, Last int64  // the starts of the oldest open window and of the newest one with a row, in ms
}

// Windowing says where the windows of a store lie. Package span implements it.
type Windowing interface {
	// Shape returns the text for OpenWindows.Shape.
	Shape() string
	// OpenAt returns the open windows at a stream time. newest is the largest start of a row.
	OpenAt(streamTime, newest int64) OpenWindows
	// Continues reports whether these windows can go on with the rows of an earlier build.
	Continues(was OpenWindows) bool
}
