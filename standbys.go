package kolk

import (
	"maps"
	"slices"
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

// Replica implements report.Observer.
func (s *status) Replica(r report.Replica) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.replicas[r.Task] = r; r.State == report.ReplicaClosed {
		delete(s.replicas, r.Task)
	}
}

// standbys returns the standbys and warm-ups in order.
func (s *status) standbys() (out []report.Replica) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.health.State > Stopping {
		return nil
	}
	for _, id := range slices.Sorted(maps.Keys(s.replicas)) {
		out = append(out, s.replicas[id])
	}
	return out
}

// addStandbys completes h with standbys and planned moves.
func (a *App) addStandbys(h *Health) {
	for _, r := range a.status.standbys() {
		h.Standbys = append(h.Standbys,
			StandbyHealth{Task: r.Task, WarmUp: r.IsWarmUp, State: StandbyState(r.State), Lag: r.Lag, Age: r.Age()})
	}
	if in := a.instance.Load(); in != nil {
		h.MissingStandbys = in.MissingStandbys()
		for _, m := range in.PlannedMoves() {
			h.PlannedMoves = append(h.PlannedMoves, PlannedMove(m))
		}
	}
}
