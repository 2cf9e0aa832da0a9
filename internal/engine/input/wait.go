package input

// Reason says why no record can be taken.
type Reason uint8

// The reasons.
const (
	NoReason    Reason = iota
	NoInput            // there is no record
	Paused             // see Halt
	Rows               // a stream waits for the rows of a table: see RowRound
	Unfetched          // the broker has records of an input that are not in its queue
	Unconfirmed        // the leader of an empty input must say whether that is at its end
	MaxIdle            // an input is empty, and another one is not
	Frontier           // earlier records may be in flight: see Slowest
)

// Wait says why no record can be taken, and for how long.
type Wait struct {
	Reason Reason
	Input  int // for Unfetched, Unconfirmed and MaxIdle
	// Until is when the wait ends without an event such as a fetch: 0 if there is no wait, and the
	// largest time if it needs an event. With MaxIdle, a survey may have to follow.
	Until int64
	// IsProlonged is set with MaxIdle if the record would have gone, but Input is catching up.
	IsProlonged bool
}

// Wait is Choose for a caller that decodes nothing, and wants to know the reason. Without a reason,
// input is the one that goes next, or -1 if a record must be decoded first.
func (qs *Queues) Wait(now int64) (input int, w Wait) {
	if !qs.HasRecords() {
		return -1, qs.waitForFetch()
	}
	for i := range qs.all {
		if qs.all[i].len() > 0 && !qs.hasHead(i) {
			return -1, Wait{}
		}
	}
	return qs.choose(now)
}

// waitForFetch is Wait if there is no record that may be taken.
func (qs *Queues) waitForFetch() Wait {
	w := Wait{Reason: NoInput, Until: never}
	for i := range qs.all {
		switch q := &qs.all[i]; {
		case qs.isPaused(i):
			w.Reason = Paused
		case q.started && q.position < q.end:
			return Wait{Reason: Unfetched, Input: i, Until: never}
		}
	}
	return w
}

// waitOf returns why the first of all heads must wait.
func (qs *Queues) waitOf(input int, now int64) (w Wait) {
	head := &qs.all[input]
	began := qs.waitBegan(head, now)
	qs.waits.noteChosen(began, now, qs.config.MaxIdle)
	for i := range qs.all { // all of them, so that the wait for every empty queue begins at once
		if q := &qs.all[i]; !q.known && q.started && !qs.AtLimit(i) && !qs.IsSorted(i) {
			if until := qs.waitsUntil(head, i, began, now); until > max(now, w.Until) {
				w = Wait{Reason: MaxIdle, Input: i, Until: until}
			}
		}
	}
	switch {
	case qs.IsStopped(input):
		return Wait{Reason: Paused, Until: never}
	case w.Reason == MaxIdle && qs.all[w.Input].hasUnfetched():
		w.Reason = Unfetched
	case w.Reason == MaxIdle:
		w.IsProlonged = qs.waits.areUsed && now >= qs.endOfWait(began)
	case w.Reason == NoReason && qs.HasMeetings():
		if i := qs.unconfirmed(input, began, now); i >= 0 {
			w = Wait{Reason: Unconfirmed, Input: i, Until: never}
		}
	}
	if w.Reason == NoReason && qs.frontiers.areAwaited {
		qs.frontiers.chosen, w = qs.permitFor(input, began, now)
	}
	return w
}

// waitsUntil returns until when a head must wait for an input that is empty and not sorted. began
// is its waitBegan.
func (qs *Queues) waitsUntil(head *queue, empty int, began, now int64) int64 {
	q := &qs.all[empty]
	switch {
	case qs.config.IsReplay: // it has fetched all that its goal allows, which may end within a load
		return now
	case qs.config.MaxIdle < 0 && q.position >= min(q.source.LoadEnd, q.end): // a load is always awaited
		return now
	case q.hasUnfetched():
		q.idleSince = -1
		return never
	case qs.expectsNoMore:
		return now
	case qs.isOneLog && q.in.Repartition:
		// The topic closes a cycle. Each round trip would stop a backlog for MaxIdle again.
		return now
	case qs.isOneLog && !qs.isAheadOf(head, q):
		return now
	case !qs.isOneLog && q.idleSince < 0:
		q.idleSince = now
	}
	return qs.idleUntil(q, began)
}

// hasUnfetched reports whether the broker has records that are not in the queue.
func (q *queue) hasUnfetched() bool { return q.position < q.end }

// ExpectNoMore says whether the input has ended, so that no record waits MaxIdle for another.
func (qs *Queues) ExpectNoMore(hasEnded bool) { qs.expectsNoMore = hasEnded }
