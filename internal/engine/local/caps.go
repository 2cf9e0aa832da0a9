package local

// caps are the times past which no watermark moves the clocks of a task: see Goal.Clocks.
type caps struct {
	byClock map[string]int64
	latest  int64
}

func (t *running) setCaps(byClock map[string]int64) {
	t.caps = caps{byClock: byClock, latest: -1}
	for _, at := range byClock {
		t.caps.latest = max(t.caps.latest, at)
	}
	t.Cap(byClock)
}

// raiseCaps lets the clocks follow the next record of a repartition topic, on the way to a later
// goal. The committed clocks lack the records that were still in flight. If they stayed the caps,
// these records would overtake the timers and expiries that are due before them.
func (t *running) raiseCaps() error {
	r := t.replay
	if r.goal.Before == nil || len(t.caps.byClock) == 0 {
		return nil
	}
	q, place, err := t.nextInternal()
	isNext := q != nil && place.Compare(&r.reached) <= 0
	if !isNext || place.Time < t.caps.latest {
		return err
	}
	isRaised := false
	for name, at := range t.caps.byClock {
		isRaised = isRaised || at < place.Time
		t.caps.byClock[name] = place.Time
	}
	// New caps cost the task a step. If each step set them, it would never take the record.
	if isRaised {
		t.setCaps(t.caps.byClock)
	}
	return nil
}
