package topology

import (
	"fmt"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/window"
)

// spans are the windows or sessions of an aggregation.
type spans struct {
	spec     window.Spec
	sessions window.SessionSpec
	w        span.Windows
	s        span.Sessions
	session  bool
	isSliced bool // the store has slices: see Sliced
}

func (b *Builder) windows(w window.Spec) *spans {
	if !span.Of(w).HasGrace() {
		w = w.Grace(b.strict.Grace())
	}
	return &spans{spec: w, w: span.Of(w)}
}

func (b *Builder) sessions(w window.SessionSpec) *spans {
	if !span.OfSessions(w).HasGrace() {
		w = w.Grace(b.strict.Grace())
	}
	return &spans{sessions: w, s: span.OfSessions(w), session: true}
}

// check reports what is wrong with the windows as faults of the aggregation's node.
func (x *spans) check(n *node) {
	for _, f := range x.faults() {
		n.fault(f.Problem, f.Remedy)
	}
}

func (x *spans) faults() []state.Fault {
	if x.session {
		return x.s.Faults()
	}
	return x.w.Faults()
}

// keySerde returns the serde for keys in these windows.
func keySerde[K comparable](x *spans, key serde.Serde[K]) serde.Serde[window.Key[K]] {
	if x.session {
		return window.SessionKeySerde(key)
	}
	return window.KeySerde(key, x.spec)
}

// fits reports a fault at n if keys in these windows cannot be written with the topic's serde.
func (x *spans) fits(n *node, key any) {
	w, ok := span.WindowsOf(key)
	switch {
	case key == nil: // already reported
	case hasJSONWindows(key): // it writes the ends, so it fits all windows
	case x.session && ok, !x.session && !ok && span.TailOf(key) > 0:
		n.fault(fmt.Sprintf("the keys of its topic are written with %s, but the windows are %s", serde.Name(key), x),
			"use window.SessionKeySerde for sessions and window.KeySerde for other windows")
	case ok && w != x.w.Bare():
		n.fault(fmt.Sprintf("the keys of its topic are in the windows %s, but those of the table are %s", w, x),
			"give window.KeySerde the windows of the table, or readers see wrong ends")
	}
}

func (x *spans) String() string {
	if x.session {
		return x.s.String()
	}
	return x.w.String()
}

// describe sets what the graph knows of the windows of an aggregation.
func (x *spans) describe(n *graph.Node) {
	grace := x.w.Grace() + x.s.Grace()
	n.Grace = grace + x.s.Gap()
	if !x.w.IsRegrouped() {
		n.Windows = &graph.Windows{Grace: grace, MissesSilently: x.session}
	}
}

// closing returns how far stream time must pass the end of a window until the window is closed, in
// ms.
func (x *spans) closing() int64 {
	switch {
	case x.session:
		return span.Add(span.Add(x.s.Gap(), x.s.Grace()), 1)
	case x.w.Inclusive():
		return span.Add(x.w.Grace(), 1)
	}
	return x.w.Grace()
}

// lastChange returns the stream time from which on the row of a window is neither updated nor
// deleted. A record that is a gap after a session may still replace it. Behind a join, the gap
// of the other side may be longer.
func (x *spans) lastChange(end int64, lag deleteLag) int64 {
	return span.Add(span.Add(end, max(x.s.Gap(), lag.deletes)), x.closing())
}

// isLate reports whether the first window of a record is closed.
func (x *spans) isLate(at, streamTime int64) bool {
	if !x.session && x.w.Kind() != span.Sliding {
		first, _, _ := x.w.Starts(at)
		at = x.w.End(first)
	}
	return span.Add(at, x.closing()) <= streamTime
}

// isLost is isLate for the last window of a record. A late record may join a session that is open,
// and change a later sliding window.
func (x *spans) isLost(at, streamTime int64) bool {
	if x.session || x.w.Kind() == span.Sliding {
		return false
	}
	first, advance, n := x.w.Starts(at)
	return span.Add(x.w.End(first+advance*int64(max(n-1, 0))), x.closing()) <= streamTime
}

// earliest returns the earliest event time that a final result can still have when stream time is
// at, in ms.
func (x *spans) earliest(at int64) int64 {
	if x.session {
		return span.Sub(at, x.closing())
	}
	return x.w.Open(span.Sub(at, x.w.Grace()))
}
