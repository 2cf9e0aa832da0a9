package standby

import "time"

// mark says up to which offsets, by store, the changelogs have all commits before a time.
type mark struct {
	at   time.Time
	ends []int64
}

// ages finds the time up to which the stores have all commits. The beginning of the last round
// would be wrong: it reads up to the last stable offsets, and commits may lie behind an open
// transaction, or still lack their markers.
type ages struct {
	completeAt time.Time // zero until the stores have reached a mark
	// waiting is the oldest mark that they have not reached. A busy owner may have a transaction open
	// in every round, so that they never reach the latest.
	waiting mark
}

// advance is called after a round, with the next offset of each store.
func (a *ages) advance(latest mark, next []int64) {
	switch {
	case latest.isReached(next):
		a.completeAt, a.waiting = latest.at, latest
	case a.waiting.isReached(next):
		a.completeAt, a.waiting = a.waiting.at, latest
	}
}

func (m mark) isReached(next []int64) bool {
	for slot, end := range m.ends {
		if next[slot] < end {
			return false
		}
	}
	return true
}

// since is time.Since, also where the monotonic clock stops while the machine is suspended.
func since(t time.Time) time.Duration { return max(time.Since(t), time.Since(t.Round(0))) }
