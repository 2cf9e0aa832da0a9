package clocks

import "github.com/kolkstreams/kolk/internal/engine/input"

// This file says when a task asks for the surveys that its records wait for. Package input has the
// rules of these waits.

// frontierWait has the number of the last record that has waited for the frontier, and since when.
type frontierWait struct {
	waitsFor, waitsSince int64
	waitHasEnd           bool // its MaxIdle was not over
}

const (
	// surveyForPermits is the time between two rounds while records still have a permit, in ms.
	surveyForPermits = 50
	// promptFor is for how many ms a wait is likely to end with the next commits upstream.
	promptFor = 300
)

// needsOfOrder asks while records wait.
func (lim *limits) needsOfOrder(now int64, n *Needs) {
	o := &lim.frontier
	if lim.queues.Levels() {
		n.Survey.IsUrgent = true
	}
	if !lim.queues.NeedsPermits() {
		return
	}
	n.Survey.At = min(n.Survey.At, lim.surveys.asked[0]+surveyForPermits)
	if _, w := lim.queues.Wait(now); w.Reason == input.Frontier {
		n.Survey.IsUrgent = true
		// Surveys have backed off while MaxIdle ran, so its end counts as a new wait.
		if hasEnd := w.Until != Never; o.waitsFor != lim.current.Processed()+1 || hasEnd != o.waitHasEnd {
			o.waitsFor, o.waitsSince, o.waitHasEnd = lim.current.Processed()+1, now, hasEnd
		}
		n.IsPrompt = now-o.waitsSince < promptFor
	}
}
