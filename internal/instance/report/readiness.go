package report

// An instance first becomes ready when its tasks run and the group has settled. So a rolling update
// stops the next instance only when all replicas are warm. Afterwards, replicas do not count. With
// Config.Standbys, neither do promotions: otherwise all instances would leave their load balancer
// together when one dies.

// readiness is the part of Status that decides Snapshot.IsReady.
type readiness struct {
	awaitsGroup bool // the instance has not acted on a settled assignment yet
	hasSettled  bool
	wasReady    bool
	warm        map[string]bool // tasks that are about to open without a restore
}

// Planned is called with each assignment, before its tasks open. warm says which need no restore.
func (s *Status) Planned(isSettled bool, warm map[string]bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.awaitsGroup, s.warm = !s.hasSettled, warm // Assigned ends the wait, when the new tasks are known
	s.hasSettled = s.hasSettled || isSettled
}

// isReady returns Snapshot.IsReady. The caller holds the lock.
func (s *Status) isReady() bool {
	if s.now.State != Restoring {
		return s.now.State == Running && s.isAssigned
	}
	for _, t := range s.now.Tasks {
		if t.State == TaskRestoring && !t.isPromoted {
			return false
		}
	}
	return s.wasReady
}
