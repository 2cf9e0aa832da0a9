package report

import (
	"maps"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/instance/hotkeys"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/notice"
)

// Snapshot is an instance at one moment. kolk.Health explains the fields that it has too. Snapshots
// share the slices and maps inside the reports of tasks, so nobody may change those.
type Snapshot struct {
	Started, Since time.Time // of the Status, and of State
	State          State
	Reason         string
	Err            error
	Changed        <-chan struct{} // closed when State or Reason changes
	URL            string
	IsReady        bool
	WasAssigned    bool // the group has assigned tasks at least once
	RestoreLeft    time.Duration
	Notices        []notice.Notice // without Infos
	// Infos are the notices of severity info. They are kept apart because alerts and Health.Degraded
	// count Notices.
	Infos []notice.Notice

	ended      []noticeID      // see NoticesByKind
	firstWrong []notice.Notice // see WrongResults

	throttles throttles // of restores

	Tasks    map[string]TaskStatus // by id; also while they are restored
	Replicas map[string]Replica    // by task
	Copies   []Copy
	Globals  []GlobalState
	Sinks    []SinkState
	Workers  map[int]Busy
	Disk     Disk

	BusyTimes map[int]time.Duration // by worker: how long it has worked for tasks

	Commits, Records             int64
	CommitTimes, CheckpointTimes Outcomes
	Latencies                    Durations
	CheckpointSizes              Sizes
	Rebalances                   map[string]int64 // by cause

	// Nobody reports the rest. Package kolk asks the instance for it.
	WantedStandbys  int
	MissingStandbys int
	PlannedMoves    []Move
	Pauses          []pause.Pause
	IsPaused        bool
}

// TaskStatus is a task with its last report.
type TaskStatus struct {
	Task
	HasReport bool // else Task has only ID and Worker
	State     TaskState
	Started   time.Time // when the task came to this instance
	Skew      float64
	DiskBytes int64
	Restores  []RestoreState

	restores   []Restore
	isPromoted bool // the task opens without a restore
	isLost     bool // the membership has ended, but the worker has not given the task up yet
}

// Busy returns for how long a worker has been overdue because of a function that does not return,
// and whether the worker has ended.
type Busy func() (since time.Duration, hasEnded bool)

// Move is a task that is to move to this instance, and the instance that has the task.
type Move struct{ Task, From string }

// CountTasks returns the number of tasks in a state.
func (s *Snapshot) CountTasks(state TaskState) (n int) {
	for _, t := range s.Tasks {
		if t.State == state {
			n++
		}
	}
	return n
}

// Snapshot returns what the reports say now.
func (s *Status) Snapshot() Snapshot {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.endEventNotices()
	out := s.now
	out.Changed, out.IsReady, out.RestoreLeft = s.changed, s.isReady(), s.summary().Left
	out.Tasks, out.Replicas = maps.Clone(out.Tasks), maps.Clone(out.Replicas)
	out.Workers, out.Rebalances = maps.Clone(out.Workers), maps.Clone(out.Rebalances)
	out.BusyTimes = maps.Clone(out.BusyTimes)
	out.Copies = s.sortedCopies()
	if out.State > Stopping {
		out.Replicas = nil
	}
	set, isOfBrokers := sorted(s.notices), func(n notice.Notice) bool { return n.Kind == notice.Brokers }
	if slices.ContainsFunc(set, isOfBrokers) && out.State < Stopping {
		out.Reason = "no broker answers" // without the error: probes show the reason to everybody
	}
	records := make(map[string]int64)
	for id, t := range out.Tasks {
		records[id] = t.Records
	}
	skew := hotkeys.Skew(records)
	for id, t := range out.Tasks {
		t.Skew, t.Restores, t.DiskBytes = skew[id], States(t.restores), out.Disk.Used[t.Folder]
		out.Tasks[id] = t
	}
	for _, g := range s.globals {
		out.Globals = append(out.Globals, g.State())
	}
	for _, state := range s.sinks {
		out.Sinks = append(out.Sinks, state())
	}
	for _, n := range append(out.findNotices(), set...) {
		n.Remedy = s.Reword(n.Remedy)
		if n.Severity() == notice.Info {
			out.Infos = append(out.Infos, n)
		} else {
			out.Notices = append(out.Notices, n)
		}
	}
	if out.State == Joining {
		maps.DeleteFunc(out.Tasks, func(_ string, t TaskStatus) bool { return t.isLost })
	}
	out.ended, out.firstWrong = s.ended.recent(), s.ended.firstWrong
	return out
}
