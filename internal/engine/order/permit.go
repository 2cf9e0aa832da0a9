package order

import "slices"

// Permit is what a survey allows a task: once it has fetched up to Ends, it may take the records
// before Known whose places are before Frontier. The slices are by input.
type Permit struct {
	// Known are the offsets before which all records were on the broker when the task asked. A later
	// record may follow a source record that the survey has not seen.
	Known    []int64
	Ends     []int64
	Frontier int64
	// WaitEnd is the latest moment, on the task's clock, at which the wait of a record for MaxIdle
	// may end. The frontier ignores what has reached the sources since.
	WaitEnd int64
	// Holds are the times of the oldest results that timers upstream may yet send. They stop clocks,
	// but no record.
	Holds []int64
}

// Covers reports whether the permit is for a record with the time of its place, and the end of its
// wait.
func (p *Permit) Covers(input int, offset, time, waitEnd int64) bool {
	return time < p.Frontier && offset < p.Known[input] && waitEnd <= p.WaitEnd
}

// mostPermits bounds the list. A permit that is left out only makes records wait for a later one.
const mostPermits = 128

// Permits are those of a task, oldest first. In a backlog the old ones matter: the ends of the
// newest are far ahead, and all records up to there would have to be in the queue.
type Permits struct {
	all  []*Permit
	last *Permit // that Find has returned
}

// Add adds the permit of a new survey.
func (ps *Permits) Add(p *Permit) {
	ps.Drop(func(old *Permit) bool {
		allowsNoMore := old.Frontier <= p.Frontier && old.WaitEnd <= p.WaitEnd
		return allowsNoMore && slices.Equal(old.Ends, p.Ends) && slices.Equal(old.Known, p.Known)
	})
	if len(ps.all) == mostPermits {
		ps.thinOut()
	}
	ps.all = append(ps.all, p)
}

// thinOut removes the permit whose neighbours have the fewest records between them.
func (ps *Permits) thinOut() {
	gap := func(k int) (records int64) {
		for i, end := range ps.all[k+1].Ends {
			records += end - ps.all[k-1].Ends[i]
		}
		return records
	}
	least := 1
	for k := 2; k < len(ps.all)-1; k++ {
		if gap(k) < gap(least) {
			least = k
		}
	}
	ps.all = slices.Delete(ps.all, least, least+1)
}

// Drop removes the permits that are of no more use.
func (ps *Permits) Drop(isSpent func(*Permit) bool) {
	ps.all, ps.last = slices.DeleteFunc(ps.all, isSpent), nil
}

// Find returns a permit that covers a record, or nil. unfetched returns an input that must be
// fetched for a permit, or -1. Find returns such an input if only that keeps the record waiting.
func (ps *Permits) Find(input int, offset, time, waitEnd int64, unfetched func(*Permit) int) (_ *Permit, toFetch int) {
	if p := ps.last; p != nil && p.Covers(input, offset, time, waitEnd) && unfetched(p) < 0 {
		return p, -1
	}
	toFetch = -1
	for _, p := range slices.Backward(ps.all) {
		if !p.Covers(input, offset, time, waitEnd) {
			continue
		}
		toFetch = unfetched(p)
		if toFetch < 0 {
			ps.last = p
			return p, -1
		}
	}
	return nil, toFetch
}
