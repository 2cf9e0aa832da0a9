package input

import (
	"slices"
	"sort"
)

// arrivals says since when the records of an input are known to be in Kafka. It outlives a
// Rollback.
type arrivals struct {
	all      []arrival // ascending in both fields
	surveyed int64     // the end in the last survey; a full queue gets none from fetches
	found    int       // the last result of index, which most calls repeat
}

// arrival is for the records before end, from the end of the arrival before it on.
type arrival struct{ end, at int64 }

const (
	mostArrivals = 512
	// periods is into how many parts thinOut divides a time. So it lengthens a wait by under 1 %.
	periods = 128
)

// noteSurvey takes an end that counts from the next call of note.
func (a *arrivals) noteSurvey(end int64) { a.surveyed = end }

// note takes the known end of the partition. The records before done need no time any longer.
func (a *arrivals) note(end, done, now, wait int64) {
	n, end := len(a.all), max(end, a.surveyed)
	switch {
	case n > 0 && end <= a.all[n-1].end:
		return
	case n > 0 && now <= a.all[n-1].at:
		a.all[n-1].end = end
		return
	case n == cap(a.all):
		a.all = slices.Delete(a.all, 0, a.index(done))
	}
	if len(a.all) >= mostArrivals {
		a.thinOut(now, wait)
	}
	a.all = append(a.all, arrival{end, now})
}

// thinOut keeps only the last arrival of each period. Those whose wait is over get longer periods,
// since a backlog may last for hours.
func (a *arrivals) thinOut(now, wait int64) {
	short, long := wait/periods+1, (now-a.all[0].at)/periods+1
	kept := a.all[:0]
	for i, x := range a.all[:len(a.all)-1] {
		next, period := a.all[i+1], short
		if now-next.at >= wait {
			period = long
		}
		if x.at/period != next.at/period {
			kept = append(kept, x)
		}
	}
	a.all = append(kept, a.all[len(a.all)-1])
}

// index returns the index of the arrival of an offset, or the length of the list.
func (a *arrivals) index(offset int64) int {
	i := a.found
	endsAfter := i < len(a.all) && offset < a.all[i].end
	isSame := endsAfter && (i == 0 || offset >= a.all[i-1].end)
	if !isSame {
		a.found = sort.Search(len(a.all), func(i int) bool { return offset < a.all[i].end })
	}
	return a.found
}

// of returns since when a record is known. That is now if it was not noted yet.
func (a *arrivals) of(offset, now int64) int64 {
	if i := a.index(offset); i < len(a.all) {
		return a.all[i].at
	}
	return now
}

// truncate forgets the records from an offset on. Others may get their offsets.
func (a *arrivals) truncate(from int64) {
	a.surveyed = min(a.surveyed, from)
	if i := a.index(from); i < len(a.all) {
		a.all[i].end = from
		a.all = a.all[:i+1]
	}
}
