package report

import "time"

// AddBusy adds to the busy time of a worker. A worker calls it up to four times a second, and at
// least once a second unless it is in a commit or a function.
func (s *Status) AddBusy(worker int, busy time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.now.BusyTimes[worker] += busy
}
