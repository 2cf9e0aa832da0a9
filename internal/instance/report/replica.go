package report

import "time"

// Replica is the state of a standby or a warm-up.
type Replica struct {
	Task     string
	IsWarmUp bool // the task is to move here
	State    ReplicaState
	// Lag is the number of changelog offsets that the current round has still to read.
	Lag int64
	// CurrentAt is when the last finished round began; zero if there is none.
	CurrentAt time.Time
	// CompleteAt is a time up to which the stores have all commits; zero if none is known.
	CompleteAt time.Time
}

// ReplicaState says how soon a replica could become a task.
type ReplicaState int

// The states of a replica.
const (
	ReplicaClosed ReplicaState = iota
	ReplicaLoading
	ReplicaWarm
	ReplicaFailed
)

// String returns the name of the state in lower case.
func (s ReplicaState) String() string { return [...]string{"closed", "loading", "warm", "failed"}[s] }

// Age returns how stale the stores are at most; zero if that is not known.
func (r Replica) Age() time.Duration {
	if r.CompleteAt.IsZero() {
		return 0
	}
	return time.Since(r.CompleteAt)
}
