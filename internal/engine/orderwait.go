package engine

import "github.com/kolkstreams/kolk/internal/engine/input"

// This file says when a task asks for the surveys that its records wait for. Package input has the
// rules of these waits.

// frontierWait has the number of the last record that has waited for the frontier, and since when.
type frontierWait struct {
	waitsFor, waitsSince int64
	waitHasEnd           bool // its MaxIdle was not over
}

const (
	// askAhead is the time between two rounds while records still have a permit, in ms.
	askAhead = 50
	// promptFor is for how many ms a wait is likely to end with the next commits upstream.
	promptFor = 300
)

// needsOfOrder asks while records wait.
func (t *Task) needsOfOrder(now int64, n *Needs) {
	o := t.order
	if t.queues.Levels() {
		n.Survey.IsUrgent = true
	}
	if !t.queues.NeedsPermits() {
		return
	}
	n.Survey.At = min(n.Survey.At, t.surveys.asked[0]+askAhead)
	if _, w := t.queues.Wait(now); w.Reason == input.Frontier {
		n.Survey.IsUrgent = true
		// Surveys have backed off while MaxIdle ran, so its end counts as a new wait.
		if hasEnd := w.Until != Never; o.waitsFor != t.processed+1 || hasEnd != o.waitHasEnd {
			o.waitsFor, o.waitsSince, o.waitHasEnd = t.processed+1, now, hasEnd
		}
		n.IsPrompt = now-o.waitsSince < promptFor
	}
}

// findMeetings is called whenever the task may have got its first timer.
func (t *Task) findMeetings() {
	goesByAll := false
	for _, x := range t.agenda.onStream() {
		isUsed := x.kind != PeriodicTimers || t.hasTimers(x.Node)
		goesByAll = goesByAll || isUsed && !x.Time.gate.HasLimit
	}
	t.queues.FindMeetings(goesByAll)
}
