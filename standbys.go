package kolk

import (
	"time"

	"github.com/kolkstreams/kolk/internal/instance/report"
)

// StandbyState says how soon a standby or a warm-up could take over its task.
type StandbyState int

// The states of a standby or a warm-up.
const (
	StandbyLoading StandbyState = iota + 1 // it is catching up with the changelogs
	StandbyWarm                            // it has caught up
	StandbyFailed                          // it cannot catch up; a notice says why
)

// String returns the name of the state in lower case.
func (s StandbyState) String() string { return report.ReplicaState(s).String() }

// MarshalText returns the name of the state.
func (s StandbyState) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// StandbyHealth describes a standby or a warm-up on this instance.
//
// Judge it by State and Age. Lag counts changelog offsets up to the last known end, so it does not
// grow while the brokers do not respond.
type StandbyHealth struct {
	Task   string
	WarmUp bool // the task is to move here
	State  StandbyState
	Lag    int64 // offsets up to the last known ends of the changelogs
	// Age bounds how stale the stores are: they have every commit that is older. It is zero while
	// no bound is known, as during the first load.
	Age time.Duration
}

// PlannedMove is a task that moves to this instance when its warm-up has caught up.
type PlannedMove struct {
	Task string
	From string // id of the instance that has the task; empty during the hand-over
}
