package pace

import "time"

const (
	// workPerCommit is how many times as long as a commit takes a worker in a backlog processes.
	workPerCommit = 12
	// LongestInterval bounds how long an open transaction blocks the readers of its partitions.
	LongestInterval = time.Second
	// shortAfterAbort is how many commits must succeed after an abort before intervals grow again.
	shortAfterAbort = 10
)

// interval is the time for which a worker processes between two commits. It begins at its shortest.
// In a backlog it is extended by that much at a time, so the worker still looks up as often.
//
// With commits of 50 ms it grows to 600 ms, and the worker spends 8 % of its time on commits
// instead of 33 %.
type interval struct {
	shortest, longest time.Duration // equal if the interval is fixed
	timeout           time.Duration // of a transaction

	length    time.Duration // of the current interval, so far
	limit     time.Duration // up to which it may be extended
	shortLeft int           // see shortAfterAbort
}

func newInterval(every, timeout time.Duration, mayGrow bool) interval {
	i := interval{shortest: every, longest: every, timeout: timeout, length: every, limit: every}
	if mayGrow {
		i.longest = max(every, min(LongestInterval, timeout/8))
	}
	return i
}

// extend postpones the end of an interval that has run for some time, as far as its limit allows.
func (i *interval) extend(elapsed time.Duration) { i.length = min(elapsed+i.shortest, i.limit) }

func (i *interval) isExtended() bool { return i.length > i.shortest }

// shorten takes all extensions back.
func (i *interval) shorten() { i.length = i.shortest }

// committed sets the next limit from the length of the last interval, and from the time that it
// took to begin and commit its transaction.
func (i *interval) committed(elapsed, cost time.Duration) {
	i.shortLeft = max(0, i.shortLeft-1)
	if i.shortLeft > 0 {
		return
	}
	// Under a quota, ten times the records take ten times as long to commit. Even then the
	// transaction must stay well below its timeout.
	elapsed = min(max(elapsed, i.shortest), i.limit)
	safe := time.Duration(float64(i.timeout/3) * float64(elapsed) / float64(elapsed+cost))
	i.limit = max(i.shortest, min(workPerCommit*cost, safe, i.longest))
}

// aborted returns to short intervals: they lose less work, and the length may have been the cause.
func (i *interval) aborted() {
	i.length, i.limit, i.shortLeft = i.shortest, i.shortest, shortAfterAbort
}
