package witness

import "bytes"

// Rule says what makes a read wrong, and what is known of the writes.
type Rule struct {
	// JudgesDeadlines is set if a read must not find a row whose deadline has come. Otherwise it
	// must find the row of its time.
	JudgesDeadlines bool
	// WritesKeepOrder is set if all writes come straight from one source partition.
	WritesKeepOrder bool
	// WritesAccumulate is set if a row may depend on those before it, as an aggregate does.
	WritesAccumulate bool
}

// Kind says what has gone wrong.
type Kind int

// The kinds of witnesses.
const (
	TooNew  Kind = iota + 1 // the read has seen a later change of the row
	TooOld                  // it has not seen an earlier one
	Overdue                 // it has found a row at or after its deadline
)

// Witness is a read that one ordered log would not have had.
type Witness struct {
	Kind       Kind
	Name       []byte // of the row
	Time       int64  // of the record that has read it
	Other      int64  // of the change, or the deadline
	Got, Right Row
}

// Lags are those of the sources of the reads, and of the writes.
type Lags struct{ Reads, Writes Lag }

// Suspect marks the reads that look wrong for the next Judge, and reports whether there are any.
func (s *Sample) Suspect() (found bool) {
	for i := range s.slots {
		k := &s.slots[i]
		for j := range k.reads {
			r := &k.reads[j]
			r.isSuspect = !r.isJudged && s.judge(k, r, Lags{}).Kind != 0
			found = found || r.isSuspect
		}
	}
	return found
}

// Judge returns the witnesses among the marked reads. They are valid until the next Rotate.
func (s *Sample) Judge(lags Lags) (all []Witness) {
	for i := range s.slots {
		k := &s.slots[i]
		for j := range k.reads {
			r := &k.reads[j]
			if !r.isSuspect {
				continue
			}
			r.isSuspect, r.isJudged = false, true
			if w := s.judge(k, r, lags); w.Kind != 0 {
				all = append(all, w)
			}
		}
	}
	return all
}

// judge returns a Witness without a kind if the read is right, or may be.
func (x Rule) judge(k *Key, r *read, lags Lags) (w Witness) {
	last, isKnown := x.lastBefore(k, r, lags)
	if !isKnown {
		return w
	}
	w = Witness{Name: k.name, Time: r.Time, Got: r.Row, Right: k.base}
	if last >= 0 {
		w.Right = k.writes[last].Row
	}
	switch {
	case x.JudgesDeadlines:
		if w.Got.IsOverdue(r.Time) && w.Right.IsOverdue(r.Time) {
			w.Kind, w.Other = Overdue, w.Right.Deadline
		}
	case r.seen == last+1 || !differ(w.Got, w.Right, lags.Reads.latest(r.Time)):
	case last < 0 && !w.Right.Exists: // the first row of a key, as in the first load of a table
	case r.seen > last+1:
		w.Kind, w.Other = TooNew, k.missed
		if r.seen <= len(k.writes) {
			w.Other = k.writes[r.seen-1].Time
		}
		if w.Other < r.Time { // an older write has replaced the right row
			w.Kind, w.Other = TooOld, k.writes[last].Time
		}
	case !x.WritesKeepOrder: // else there was no race: the row has reached Kafka after the read
		w.Kind, w.Other = TooOld, k.writes[last].Time
	}
	return w
}

// lastBefore returns the index of the write whose row a read finds in the log; -1 for Key.base.
func (x Rule) lastBefore(k *Key, r *read, lags Lags) (last int, isKnown bool) {
	latestRead, latest := lags.Reads.latest(r.Time), lags.Writes.latest
	if latest(k.floor) >= r.Time || k.missed <= latestRead {
		return 0, false
	}
	// Of the writes before the read, newest is the latest time, and second the one before it.
	last, newest, second := -1, k.floor, k.floor
	for i := range k.writes {
		w := &k.writes[i]
		if w.Time > latestRead || x.JudgesDeadlines && w.Record == r.Record {
			continue
		}
		isInOrder := i == last+1 && latest(newest) < w.Time
		switch {
		case latest(w.Time) >= r.Time: // it may be before the read or after it
			return 0, false
		case x.WritesKeepOrder:
			last = i
		case x.WritesAccumulate && !isInOrder: // the store has never had the row of the log
			return 0, false
		case w.Time > newest:
			last, newest, second = i, w.Time, newest
		default:
			second = max(second, w.Time)
		}
	}
	return last, x.WritesKeepOrder || latest(second) < newest
}

// IsOverdue reports whether the row exists although its deadline has come at a time.
func (r Row) IsOverdue(at int64) bool { return r.Exists && r.Deadline <= at }

// differ reports whether two rows are sure to differ for a read that is no later than at.
func differ(a, b Row, at int64) bool {
	isUnsure := func(r Row) bool { return r.Exists && r.Value == nil || r.IsOverdue(at) }
	isSame := a.Exists == b.Exists && bytes.Equal(a.Value, b.Value)
	return !isUnsure(a) && !isUnsure(b) && !isSame
}
