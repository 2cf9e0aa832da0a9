package clocks

// Limits move only between records. If an InOrder released many records at once, the timers and
// TTLs downstream would stand still meanwhile, and a payment could cancel a time-out that was due
// before it (TestTimerFiresBetweenTheRecordsThatInOrderReleases).

// ObserveInSteps is Clock.Observe for an operator that holds the record. If that sorts
// records for timers or a TTL, the task moves its clock after the record, one due time at a time.
func (w *Item) ObserveInSteps(at int64) {
	at = w.Time.believedTime(at)
	releases := at > w.Time.Now() && w.movesInSteps() && w.Due() <= at
	if !releases {
		w.Time.Observe(at)
		return
	}
	w.Time.noteLag(at)
	*w.Time.received = max(*w.Time.received, at)
	w.agenda.hasSortedRecords = true
}

// forgetSortedRecords is called when the limits have taken note of hasSortedRecords.
func (ag *agenda) forgetSortedRecords() { ag.hasSortedRecords = false }

func (w *Item) movesInSteps() bool {
	ag := w.agenda
	return w.Node.Sorts() && ag.hasPlannedLimits && (ag.hasTimers(nil) || len(ag.of(Expiry)) > 0)
}

// endOfStep returns how far one step may move the clock of an operator, or Never. An operator
// upstream may have sent it records in the same step, which make many others due.
func (w *Item) endOfStep() int64 {
	if !w.movesInSteps() {
		return Never
	}
	return max(w.Due(), w.Time.Now()+1)
}

// moveTTLClocks takes the stores with a TTL to the record that an InOrder is about to release,
// whose hold is their limit. Otherwise the record would find entries that have expired since the
// last look (TestRemedyIsExact in package lostorder).
func (ag *agenda) moveTTLClocks(at int64) {
	for _, x := range ag.of(Expiry) {
		x.Time.moveTo(min(at, x.Time.reach(-1)))
	}
}
