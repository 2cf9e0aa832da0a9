package report

import (
	"strconv"
	"time"
)

// State is the state of an instance. kolk.State has the same values.
type State int

// The states of an instance, in the usual order. Stopped and Failed are final.
const (
	Created State = iota
	Joining
	Restoring
	Running
	Stopping
	Stopped
	Failed
)

// String returns the name of the state in lower case.
func (s State) String() string {
	return [...]string{"created", "joining", "restoring", "running", "stopping", "stopped", "failed"}[s]
}

// Set changes the state of the instance.
func (s *Status) Set(to State, reason string) {
	s.change(func() (State, string) { return to, reason })
}

// Fail sets the state Failed.
func (s *Status) Fail(err error) {
	s.mu.Lock()
	s.now.Err = err
	s.mu.Unlock()
	s.Set(Failed, err.Error())
}

// Joining says what the instance does before its group has assigned tasks.
func (s *Status) Joining(reason string) { s.Set(Joining, reason) }

// Assigned says whether the group has assigned tasks to the instance.
func (s *Status) Assigned(isAssigned bool) {
	s.mu.Lock()
	s.isAssigned, s.now.WasAssigned = isAssigned, s.now.WasAssigned || isAssigned
	s.awaitsGroup, s.warm = s.awaitsGroup && !s.hasSettled, nil
	for id, t := range s.now.Tasks {
		t.isLost = t.isLost || !isAssigned
		s.now.Tasks[id] = t
	}
	s.mu.Unlock()
	s.change(s.stateOfTasks)
}

// change sets the state that next returns. next runs under the lock, so that an older result cannot
// replace a newer one.
func (s *Status) change(next func() (to State, reason string)) {
	s.mu.Lock()
	to, reason := next()
	from := s.now.State
	if from >= Stopped || from == Stopping && to < Stopping {
		s.mu.Unlock()
		return
	}
	if from != to {
		s.now.State, s.now.Since = to, time.Now()
	}
	s.now.Reason = reason
	s.wasReady = to == Running || to == Restoring && s.wasReady
	since := s.now.Since
	close(s.changed)
	s.changed = make(chan struct{})
	s.mu.Unlock()
	if from != to {
		s.log.Info("state changed", "from", from.String(), "to", to.String(), "reason", reason)
		s.hooks.State(from, to)
		if to == Restoring {
			go s.logRestores(since)
		} else if to == Running {
			select {
			case s.restored <- struct{}{}:
			default:
			}
		}
	}
}

// Restored wakes one receiver whenever all tasks have come to run.
func (s *Status) Restored() <-chan struct{} { return s.restored }

// stateOfTasks derives the state of the instance from the states of its tasks.
func (s *Status) stateOfTasks() (to State, reason string) {
	switch restoring := s.now.CountTasks(TaskRestoring); {
	case !s.isAssigned:
		return Joining, "waiting for the group to assign tasks"
	case restoring > 0:
		return Restoring, plural(restoring, "task is", "tasks are") + " being restored"
	case s.awaitsGroup:
		return Restoring, "waiting for the group to settle: replicas are warming up, or tasks are moving"
	}
	return Running, plural(len(s.now.Tasks), "task", "tasks") + " assigned"
}

func plural(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return strconv.Itoa(n) + " " + many
}
