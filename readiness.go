package kolk

// An instance first becomes ready when its tasks run and the group has settled. So a rolling update
// stops the next instance only when all replicas are warm. Afterwards, replicas do not count. With
// Config.Standbys, neither do promotions: otherwise all instances would leave their load balancer
// together when one dies.

// readiness is the part of status that decides Health.Ready.
type readiness struct {
	awaitsGroup bool // the instance has not acted on a settled assignment yet
	hasSettled  bool
	wasReady    bool
	warm        map[string]bool // tasks that are about to open without a restore
}

// planned implements instance.Config.Planned.
func (s *status) planned(isSettled bool, warm map[string]bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.awaitsGroup, s.warm = !s.hasSettled, warm // Assigned ends the wait, when the new tasks are known
	s.hasSettled = s.hasSettled || isSettled
}

// isReady returns Health.Ready. The caller holds the lock.
func (s *status) isReady() bool {
	if s.health.State != Restoring {
		return s.health.State == Running && s.isAssigned
	}
	for _, t := range s.tasks {
		if t.State == TaskRestoring && !t.isPromoted {
			return false
		}
	}
	return s.wasReady
}
