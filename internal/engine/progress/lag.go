package progress

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// newestSent is the newest record that a sink has sent, and how far it was behind its source
// partition. Both are in ms, or -1.
type newestSent struct{ time, lag int64 }

// LagMarks returns the marks in which tasks commit the time and the lag of the newest record
// that they have sent to a topic.
func LagMarks(out *graph.Output) (time, lag meta.Mark) {
	topic := out.Full("")
	return meta.NewestTime.Of(topic), meta.NewestLag.Of(topic)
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
			sent := p.Meta.Marks.Get(timeMark)
			at := sent.Or(-1)
			if !sent.IsSet && out.Linked { // the task may have sent any time that it has read
				at = p.Meta.LatestSent()
			}
			if at > newest.time {
				newest.time = at
				newest.lag = p.Meta.Marks.Get(lagMark).Or(-1)
			}
		}
	}
	return newest
}

// Lag is the lag of the newest records in some topics, in ms. Each field is -1 if there is none.
type Lag struct {
	Own int64 // as the application's tasks have committed it
	// Other is an estimate for the records of other producers. Their newest record has the time
	// OtherTime. It is too large if that record came before the surveyor began.
	Other, OtherTime int64
}

// LagBefore returns the lag of the newest records in the topics upstream of a clock. Records before
// the time received do not count, since the clock has had later ones. sources is the newest time of
// the clock's lenders.
func (s *Survey) LagBefore(c *Clock, received, sources int64) Lag {
	lag := Lag{-1, -1, -1}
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
				lag.Own = max(lag.Own, sent.lag)
			}
		}
		// Another producer has written the newest record. Its time is assumed to have kept pace with
		// the wall clock since.
		if in.Linked && x.newest > own && x.newest >= received {
			lag.OtherTime = max(lag.OtherTime, x.newest)
			lag.Other = max(lag.Other, sources-x.newest-max(0, x.idle.Milliseconds()))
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

// LongestLag returns a bound on how far a record can be behind its partition and still be in time
// for some operator, in ms. Waits add up, since each keeps the clocks downstream back.
func (p *Plan) LongestLag() int64 {
	var kept, waits int64
	for _, sub := range p.graph.Subs {
		for _, d := range sub.Stores {
			kept = max(kept, d.Life())
		}
		for _, n := range sub.Nodes {
			kept, waits = max(kept, n.Grace), span.Add(waits, max(n.Waits, 0))
		}
	}
	return span.Add(kept, waits)
}
