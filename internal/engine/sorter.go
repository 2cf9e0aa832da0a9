package engine

// Limits move only between records. If an InOrder released many records at once, the timers and
// TTLs downstream would stand still meanwhile, and a payment could cancel a time-out that was due
// before it.

// ObserveInSteps is OperatorTime.Observe for an operator that holds the record. If that sorts
// records for timers or a TTL, the task moves its clock after the record, one due time at a time.
func (w *Item) ObserveInSteps(at int64) {
	t := w.task
	releases := w.Node.Sorts() && at > w.Time.Now() && w.Due() <= at
	if !releases || !t.limits.exist || !t.hasTimersOrTTL() {
		w.Time.Observe(at)
		return
	}
	w.Time.noteLag(at)
	*w.Time.received = max(*w.Time.received, at)
	t.limits.isStale = true
}

func (t *Task) hasTimersOrTTL() bool { return t.hasTimers(nil) || len(t.agenda.of(Expiry)) > 0 }

// passNudgesOn lets the limit of timers or a TTL follow the nudges of each InOrder upstream. The
// records that such a nudge releases are past the watermark, and would overtake the timers.
func (t *Task) passNudgesOn(g *gate) {
	if g.time == nil || !g.time.ofTask {
		return
	}
	for _, x := range t.agenda.of(HeldResults) {
		for k, term := range g.formula.Terms {
			if term.Node == x.Node && x.Node.Sorts() {
				g.formula.Terms[k].Floor = &x.Time.nudged
			}
		}
	}
}
