package clocks

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// If no later record comes, an InOrder would keep its last ones for ever. So in one log it also
// releases a record by the wall clock:
//
//  1. The record has been held for the operator's wait, or for MaxIdle if that is longer.
//  2. All that was in Kafka after that has reached the operator: see backlog.
//
// Event time is never compared with the wall clock, or each pause of an import would end the
// sorting. Nothing is stored, so a new owner and a rollback begin the waits anew. A replay gets the
// released records from its goal, because the operator's clock has moved past them.
//
// This is no nudge. The clocks downstream go only as far as the records, so no window closes and no
// timer fires that is later than those.

// release is the state of that wait for one operator.
type release struct {
	held    []heldSince // ascending in both fields
	backlog backlog     // of step 2, which is for held[0]
	outages int         // input.Queues.Outages at the last look
}

// heldSince says that the records up to an event time are held since a time on the clock of
// Process.
type heldSince struct{ upTo, since int64 }

// releasePeriods is into how many periods a wait is divided. The records of a period go together.
const releasePeriods = 32

// note takes the times of the oldest and the newest record that are held.
func (r *release) note(oldest, newest, now, wait int64) {
	for len(r.held) > 0 && r.held[0].upTo < oldest { // later records have released them
		r.removeFirst()
	}
	n, period := len(r.held), wait/releasePeriods+1
	switch {
	case newest < oldest, n > 0 && newest <= r.held[n-1].upTo:
	case n > 0 && r.held[n-1].since/period == now/period:
		r.held[n-1] = heldSince{newest, now}
	default:
		r.held = append(r.held, heldSince{newest, now})
	}
}

func (r *release) removeFirst() { r.held, r.backlog = slices.Delete(r.held, 0, 1), backlog{} }

// forgetBacklog lets step 2 begin anew.
func (r *release) forgetBacklog() { r.backlog = backlog{} }

// restart begins all waits anew. Producers need time to send what they could not in an outage.
func (r *release) restart(outages int) { *r = release{outages: outages} }

// sorters returns the items that release records by the wall clock.
func (ag *agenda) sorters(yield func(*Item) bool) {
	for _, x := range ag.of(HeldResults) {
		if ag.isOrdered && !ag.env.IsReplay && x.Newest != nil && !yield(x) {
			return
		}
	}
}

// needsOfRelease notes the records that a sorter holds, and asks once the first wait is over.
func (lim *limits) needsOfRelease(x *Item, now int64, n *Needs) {
	r, wait := &x.release, max(x.Node.Waits, lim.env.MaxIdle)
	if outages := lim.queues.Outages(); outages != r.outages {
		r.restart(outages)
	}
	// Records that have waited may still be held, by the limit of the clock.
	r.note(max(x.Hold(), span.Add(x.Time.waitedUpTo, 1)), x.Newest(), now, wait)
	if len(r.held) == 0 || lim.halt.rests {
		r.forgetBacklog()
		return
	}
	need, _ := lim.needOfInputs(n)
	if end := span.Add(r.held[0].since, wait); now < end {
		need.At, n.IdleAt = min(need.At, end), min(n.IdleAt, end)
		return
	}
	if r.backlog.barrier == nil {
		// Those whose wait is over too need no barrier of their own.
		for len(r.held) > 1 && span.Add(r.held[1].since, wait) <= now {
			r.removeFirst()
		}
		r.backlog.begin(lim.env.Plan.Upstream(lim.sub), lim.env.Wall())
	}
	need.IsUrgent = true
}

// passRelease takes a survey that was asked for with a barrier, and reports whether records may go.
func (lim *limits) passRelease(x *Item, asked *progress.Barrier, s *progress.Survey) bool {
	r := &x.release
	switch {
	case asked == nil || asked != r.backlog.barrier:
		return false
	case r.outages != lim.queues.Outages() || s.Any(func(p *progress.Partition) bool { return p.End < 0 }):
		r.restart(lim.queues.Outages())
		return false
	case lim.halt.rests || s.Any(func(p *progress.Partition) bool { return p.Limit != input.NoLimit }):
		// The barrier would take the limits of the pause for the ends of the inputs.
		r.forgetBacklog()
		return false
	}
	r.backlog.pass(lim.host, asked, s)
	if !r.backlog.isRead(lim.queues.Next) {
		return false
	}
	x.Time.noteWaited(r.held[0].upTo, x.Node.Waits)
	r.removeFirst()
	lim.setStale(true)
	return true
}

// nextRelease returns a sorter that a goal takes past its watermark, and the time to which its
// clock goes; nil if there is none. The other run has released records by the wall clock, while an
// operator upstream held later ones.
// See TestReconcileRepeatsAReleaseBehindAnOperatorThatHoldsRecords.
func (gl *goals) nextRelease() (*Item, int64) {
	isShortOfGoal := func(x *Item) bool { return gl.limits.gateOf(x.Time).goal > x.Time.Now() }
	for _, x := range gl.agenda.of(HeldResults) {
		if !gl.isOrdered || x.Newest == nil || !isShortOfGoal(x) || x.Time.nudged > x.Time.Now() {
			continue
		}
		if slices.ContainsFunc(x.upstream, isShortOfGoal) { // its records go first, also at a tie
			continue
		}
		g := gl.limits.gateOf(x.Time)
		watermark := gl.nudgeLimit(g)
		if to := min(g.goal, span.Add(watermark, x.Node.Waits)); watermark >= 0 && to > x.Time.Now() {
			return x, to
		}
	}
	return nil, Never
}
