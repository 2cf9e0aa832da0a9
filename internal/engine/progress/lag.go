package progress

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// newestSent is the newest record that a sink has sent, and how far it was behind its source
// partition. Both are in ms, or -1.
type newestSent struct{ time, lag int64 }

// LagMarks returns the names under which tasks commit the time and the lag of the newest record
// that they have sent to a topic.
func LagMarks(out *graph.Output) (time, lag string) {
	time = meta.NewestTo + out.Full("")
	return time, meta.LagOf + time
}

// findNewest returns the newest record of a sink, over all tasks.
func (s *Survey) findNewest(sink *Sink) newestSent {
	out, newest := s.plan.flow.Output[sink.Node], newestSent{-1, -1}
	timeMark, lagMark := LagMarks(out)
	for _, n := range sink.Inputs {
		for _, p := range s.byInput[n] {
			if p.Meta == nil {
				continue
			}
			at, ok := p.Meta.Marks.Time(timeMark)
			if !ok && out.Linked { // the task may have sent any time that it has read
				at = p.Meta.LatestSent()
			}
			if at > newest.time {
				newest.time = at
				newest.lag, _ = p.Meta.Marks.Time(lagMark)
			}
		}
	}
	return newest
}

// LagBefore returns the lag of the newest records in the topics upstream of a clock, in ms; -1 if
// they have none. Records before the time received do not count, since the clock has had later
// ones. sources is the newest time of the clock's lenders.
func (s *Survey) LagBefore(c *Clock, received, sources int64) int64 {
	lag := int64(-1)
	for _, n := range graph.Walk(c.plan.before, c.Inputs...) {
		in, x := c.plan.flow.Input[n], s.inputs[n]
		if x == nil || !in.HasUpstream() {
			continue
		}
		own := int64(-1)
		for _, sink := range c.plan.flow.Before[n] {
			sent := s.newestSent[sink]
			own = max(own, sent.time)
			if sent.time >= received {
				lag = max(lag, sent.lag)
			}
		}
		// Another producer has written the newest record. Its time is assumed to have kept pace with
		// the wall clock since.
		if in.Linked && x.newest > own && x.newest >= received {
			lag = max(lag, sources-x.newest-max(0, x.idle.Milliseconds()))
		}
	}
	return lag
}

// Grace returns the longest grace of the clock's nodes, and of those upstream, in ms.
func (c *Clock) Grace() (ms int64) {
	for _, n := range graph.Walk(c.plan.before, slices.Concat(c.nodes, c.Inputs)...) {
		ms = max(ms, n.Grace)
	}
	return ms
}
