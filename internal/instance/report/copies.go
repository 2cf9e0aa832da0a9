package report

import (
	"maps"
	"slices"
)

// Copy is a copy of a task's stores from a peer. kolk.CopyProgress explains the fields.
type Copy struct {
	Task, From   string
	Bytes, Total int64
	Done         bool
	Failure      string
}

// Copy is called whenever a copy makes progress. The last report stays as long as the instance has
// the task or its standby.
func (s *Status) Copy(c Copy) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.copies[c.Task] = c
	s.pruneCopy(c.Task)
}

// pruneCopy forgets the copy of a task that has left. The caller holds the lock.
func (s *Status) pruneCopy(task string) {
	_, hasStandby := s.now.Replicas[task]
	if !hasStandby && s.now.Tasks[task].State == TaskClosed {
		delete(s.copies, task)
	}
}

func (s *Status) sortedCopies() (out []Copy) {
	for _, task := range slices.Sorted(maps.Keys(s.copies)) {
		out = append(out, s.copies[task])
	}
	return out
}
