package clocks

// Computing the limits costs too much to do it for each record. So two flags say when it is needed,
// and this file has the only functions that set them. A flag that is set too often costs time. One
// that is missed leaves results unsent until the next record, which FindStaleLimit catches in
// tests.

type staleness struct {
	// isStale is set if a limit may have moved, or something may be due, without a record.
	isStale bool
	// hasOldHolds is set if a record may have moved a hold since. That can wait while records
	// follow.
	hasOldHolds bool
}

// areStale reports whether the limits must be computed before the next record.
func (lim *limits) areStale() bool { return lim.staleness.isStale || lim.agenda.hasSortedRecords }

func (lim *limits) setStale(is bool) {
	lim.staleness.isStale = is
	lim.agenda.forgetSortedRecords()
}

func (lim *limits) staleIf(is bool) { lim.setStale(lim.areStale() || is) }

func (lim *limits) setOldHolds(are bool) { lim.staleness.hasOldHolds = are }

// noteMovedHolds is called after anything that may have moved a hold of the task.
func (lim *limits) noteMovedHolds() { lim.setOldHolds(lim.followsHolds) }

// advance lets the agenda do one step, and reports whether anything was due. next is the time of
// the record that the task is about to take, or -1.
func (lim *limits) advance(next int64) bool {
	done := lim.agenda.step(next)
	// The hold of sliced windows moves with their clock, even if nothing is due. And after an
	// expiry the record may not follow at once: it waits if the deletes have started calls.
	if done&(movedOperator|expired) != 0 {
		lim.noteMovedHolds()
	}
	isWithoutRecord := next < 0
	switch {
	case done&ranItems != 0:
		// The step has stopped at the first due time. Without a record, nothing else would ask for
		// the next.
		lim.staleIf(lim.followsHolds || isWithoutRecord && lim.hasPlannedLimits)
	case done&expired != 0:
		lim.staleIf(lim.followsHolds && isWithoutRecord)
	default:
		return false
	}
	return true
}

// advanceBefore does one step that must come before a record of a time, and reports whether there
// was one.
func (lim *limits) advanceBefore(next int64) bool {
	if lim.followsRecords { // the record itself raises a watermark
		lim.computeLimits()
	} else if !lim.agenda.isDueBy(next) && !lim.agenda.wouldSkipTimer(next) {
		return false
	}
	return lim.advance(next)
}
