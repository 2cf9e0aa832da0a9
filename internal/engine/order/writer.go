package order

import "sort"

// writer has the records that one task has written to a partition.
type writer struct {
	inOrder run
	// unsorted has the records with that flag, in as few runs as patience sorting needs: about one
	// for each producer. The last records of the runs descend, and those from used on are empty.
	unsorted []*run
	used     int
	// newest is the latest place among the Unsorted records that are watermarks.
	newest      int64
	hasUnsorted bool
}

// mostSpareRuns is how many empty runs a writer keeps for later.
const mostSpareRuns = 1024

// runFor returns a run that stays sorted with an Unsorted record at its end.
func (w *writer) runFor(e *Entry) *run {
	if e.IsWatermark() && (!w.hasUnsorted || e.Time > w.newest) {
		w.newest, w.hasUnsorted = e.Time, true
	}
	for w.used > 0 && w.unsorted[w.used-1].count == 0 {
		w.used--
	}
	if most := w.used + mostSpareRuns; len(w.unsorted) > most {
		clear(w.unsorted[most:])
		w.unsorted = w.unsorted[:most]
	}
	i := sort.Search(w.used, func(i int) bool { return w.unsorted[i].last.isBefore(e) })
	if i == len(w.unsorted) {
		w.unsorted = append(w.unsorted, new(run))
	}
	w.used = max(w.used, i+1)
	return w.unsorted[i]
}
