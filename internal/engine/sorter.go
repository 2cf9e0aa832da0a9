package engine

// Limits move only between records. If an InOrder released many records at once, the timers and
// TTLs downstream would stand still meanwhile, and a payment could cancel a time-out that was due
// before it.

// ObserveInSteps is OperatorTime.Observe for an operator that holds the record. If that sorts
// records for timers or a TTL, the task moves its clock after the record, one due time at a time.
func (w *Item) ObserveInSteps(at int64) {
	releases := at > w.Time.Now() && w.movesInSteps() && w.Due() <= at
	if !releases {
		w.Time.Observe(at)
		return
	}
	w.Time.noteLag(at)
	*w.Time.received = max(*w.Time.received, at)
	w.task.limits.isStale = true
}

func (w *Item) movesInSteps() bool {
	t := w.task
	return w.Node.Sorts() && t.limits.exist && (t.hasTimers(nil) || len(t.agenda.of(Expiry)) > 0)
}

// endOfStep returns how far one step may move the clock of an operator, or Never. An operator
// upstream may have sent it records in the same step, which make many others due.
func (w *Item) endOfStep() int64 {
	if !w.movesInSteps() {
		return Never
	}
	return max(w.Due(), w.Time.Now()+1)
}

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
