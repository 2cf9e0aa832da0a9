package pace

import (
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
)

const (
	// lagCommits is for how many commits in a row a task must be behind to have a backlog. Each
	// commit upstream arrives as a burst, which is none.
	lagCommits = 3
	// liveAfter bounds how long a task that has caught up puts up with the long intervals of others.
	liveAfter = 5 * time.Minute
	// downtimeAge is the age of a task's first records from which it has started behind.
	downtimeAge = 5 * time.Second
	// leastForAlignment is how many records make a commit worth its cost, if only the commit lets
	// the sources go on. A task that follows a slow one gets a few records with each survey.
	leastForAlignment = 5000
)

// Backlog says whether a task is behind its inputs, or was so a moment ago. It stays with the task
// when that moves to another worker. The zero value is for a new task.
type Backlog struct {
	// streak counts the commits in a row at which the task had not even processed the records that it
	// knew of at the commit before. Mere lag would not do: steady traffic nearly always has some.
	streak int
	end    int64 // the sum of the ends of its inputs, at the last commit

	// Until recoversAt, the task's results count as late. Their latency is not yet worth half the
	// throughput of the tasks that are still catching up.
	recoversAt time.Time
	hasRecords bool // the task has committed some
}

// Progress is how far a task has come at a commit.
type Progress struct {
	Next, Lag int64 // the sums for its inputs
	// IsPacedByMaxIdle is set if the task takes each record as soon as MaxIdle lets it.
	IsPacedByMaxIdle bool
}

// Committed is called for each task after each commit of its worker.
func (b *Backlog) Committed(now time.Time, p Progress) {
	if p.Next < b.end {
		b.streak = min(b.streak+1, lagCommits)
	} else {
		b.streak = 0
	}
	b.end = p.Next + p.Lag
	if p.IsPacedByMaxIdle { // longer intervals would only add to the delay
		b.end = p.Next
	}
	if b.Lasts() {
		b.recoversAt = now.Add(liveAfter)
	}
}

// CommittedRecords takes the time of the oldest record of a commit. After downtime a small input
// catches up within one commit, so only the age of its records shows that it was behind. Later
// commits do not count, because the event times of some inputs are always old.
func (b *Backlog) CommittedRecords(now, oldest time.Time) {
	if b.hasRecords {
		return
	}
	b.hasRecords = true
	if now.Sub(oldest) >= downtimeAge {
		b.recoversAt = now.Add(liveAfter)
	}
}

// Lasts reports whether the task has a backlog now.
func (b *Backlog) Lasts() bool { return b.streak == lagCommits }

// AllCaughtUp is called when the last backlog of the task's worker has ended.
func (b *Backlog) AllCaughtUp() { b.recoversAt = time.Time{} }

// wasRecent reports whether the task has a backlog, or had one a moment ago.
func (b *Backlog) wasRecent(now time.Time) bool { return now.Before(b.recoversAt) }

// Change is what Adapt has done to the interval.
type Change int

// The changes.
const (
	NotPostponed Change = iota // the commit comes when UntilCommit says, and no later than before
	Postponed                  // the commit comes later than UntilCommit has said before
	CommitNow                  // only a commit lets the tasks go on
)

// Adapt moves the next commit. The worker calls it in each round of its loop.
func (p *Pacer) Adapt(w Worker) Change {
	if !p.config.Adapts {
		return NotPostponed
	}
	elapsed := p.Elapsed(w.Now, w.Waited)
	done := func() workDone { return workDone{elapsed: elapsed, records: w.Records, dirty: w.Tasks.Dirty()} }
	switch {
	case onlyAwaitsAlignment(w):
		return CommitNow
	case elapsed < p.interval.shortest: // no commit is due yet, so spare the scan of all tasks
	case elapsed >= p.interval.limit || !p.mayPostponeCommit(w):
		p.interval.shorten()
	case p.interval.isExtended() && p.extension.shouldEnd(done()):
		// Otherwise new rows would pile up in memory until the limit, and save no time.
		p.interval.shorten()
	case elapsed >= p.interval.length:
		// Measured from each extension, a slow growth would never add up to extensionBytes.
		if !p.interval.isExtended() {
			p.extension.begin(done())
		}
		p.interval.extend(elapsed)
		return Postponed
	}
	return NotPostponed
}

// mayPostponeCommit reports whether the worker is busy with a backlog, and has no result that is
// expected soon. Callers, hand-overs and the dirty limit do not wait for the interval anyway.
func (p *Pacer) mayPostponeCommit(w Worker) bool {
	if w.IsResting {
		return false
	}
	var behind, live []int // ids of sub-topologies
	isBusy := false
	for i := range w.Tasks.Len() {
		t := w.Tasks.At(i)
		switch {
		case t.IsWatched:
			return false
		case t.Backlog.wasRecent(w.Now):
			// A task whose leader is down waits for a fetch too, but has nothing to commit.
			isCatchingUp := t.Backlog.Lasts() && t.HasUncommitted && t.needsNoCommit()
			isBusy = isBusy || isCatchingUp
			behind = withSub(behind, t.Sub)
		case t.HasUncommitted:
			live = withSub(live, t.Sub)
		}
	}
	if p.config.FeignsBacklog {
		return true
	}
	// A task downstream of the backlog may keep up, but its records are old.
	hasNewRecords := func(sub int) bool {
		return !slices.ContainsFunc(behind, func(from int) bool { return p.config.IsUpstream(from, sub) })
	}
	return isBusy && !slices.ContainsFunc(live, hasNewRecords)
}

func withSub(subs []int, sub int) []int {
	if slices.Contains(subs, sub) {
		return subs
	}
	return append(subs, sub)
}

// needsNoCommit reports whether the task has work now, or after a response of a leader. One that
// waits for alignment or for the frontier would only wait longer if commits were rarer.
func (t Task) needsNoCommit() bool {
	return t.IsReady || t.WaitsFor == engine.Unfetched || t.WaitsFor == engine.Unconfirmed
}

// onlyAwaitsAlignment reports whether the worker would be idle until its next commit.
func onlyAwaitsAlignment(w Worker) bool {
	if w.Records < leastForAlignment {
		return false
	}
	awaits := false
	for i := range w.Tasks.Len() {
		t := w.Tasks.At(i)
		if t.needsNoCommit() {
			return false
		}
		if t.HasUncommitted && t.WaitsFor == engine.Alignment {
			awaits = true
		}
	}
	return awaits
}
