package kolk

import (
	"maps"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/keycheck"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/processor"
)

// State is the state of an App.
type State int

// The states of an App, in the usual order. Stopped and Failed are final.
const (
	Created   State = iota
	Joining         // connects, creates internal topics, waits for the group
	Restoring       // some tasks are being restored, or a new instance waits for warm-ups; other tasks run
	Running         // all tasks of this instance run
	Stopping
	Stopped
	Failed
)

// String returns the name of the state in lower case.
func (s State) String() string { return report.State(s).String() }

// MarshalText returns the name of the state.
func (s State) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// TaskState is the state of a task.
type TaskState int

// The states of a task.
const (
	TaskClosed TaskState = iota
	TaskRestoring
	TaskRunning
)

// String returns the name of the state in lower case.
func (s TaskState) String() string { return report.TaskState(s).String() }

// MarshalText returns the name of the state.
func (s TaskState) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// Health describes an App at one moment.
//
// The route /health serves it as JSON, without the fields that are zero. It names keys of records,
// so it needs the credentials of a query.
type Health struct {
	State  State
	Since  time.Time // when State was reached
	Reason string    // why the App is in State, for people
	Err    error     `json:"-"` // the error of Run if State is Failed; Reason has its text
	// URL is where other instances reach this one. It is empty if they cannot, and before Run.
	URL string
	// RestoreLeft is the estimated time until all tasks of this instance are restored. It is zero if
	// they are, and while there is no estimate.
	RestoreLeft time.Duration
	// Ready reports whether all tasks of this instance run. A new instance also waits until all
	// standbys and warm-ups of the group are warm. With Config.Standbys, the promotion of a warm
	// replica does not end Ready. A version that has given its outputs to another one is not ready.
	// Later warm-ups do not affect Ready. Without standbys, it is false during a handover.
	Ready bool
	// Notices lists problems that do not end Run, such as lost records or commits that fail. It is
	// empty if all is well.
	Notices []Notice
	Tasks   []TaskHealth
	Globals []GlobalHealth
	// Commits counts committed transactions since the start; without transactions, commits of
	// offsets.
	Commits int64
	// Records counts processed input records since the start. Records that are processed again after
	// a failed commit count again.
	Records int64
	// Standbys has the standbys and warm-ups that this instance keeps for tasks of others.
	Standbys []StandbyHealth
	// MissingStandbys counts the standbys that the tasks of this instance lack, compared with
	// Config.Standbys. Those that are loading or have failed show on their own instances instead.
	MissingStandbys int
	// PlannedMoves has the tasks that are to move to this instance.
	PlannedMoves []PlannedMove
	// Pauses has the pauses of the application. They change neither State nor Ready.
	Pauses []PauseHealth
	// Copies has the latest copy from a peer for each task, standby and warm-up that has tried one.
	Copies []CopyProgress
	// AllNotices has the notices of all severities, with their kinds: those of Notices, and those of
	// severity "info". It does not affect Degraded.
	AllNotices []NoticeHealth
}

// Degraded reports whether there are notices. The App works, but somebody should look at it.
func (h Health) Degraded() bool { return len(h.Notices) > 0 }

// TaskHealth describes a task of this instance. Counts begin when the task is assigned.
type TaskHealth struct {
	Task       string
	State      TaskState
	Worker     int   // changes when the task moves to a less busy worker
	Lag        int64 // offsets from the next record to process to the last known ends of the inputs
	StreamTime time.Time
	Slowest    *SlowPartition    // the partition that stream time waits for; nil if there is none
	Held       []HeldClock       // operators held back for over 15 s, the earliest first
	Waiting    string            // what keeps the task from taking records, for people; empty if nothing does
	ClosedIdle time.Time         // when Config.CloseIdle last moved stream time; zero if it did not
	Restores   []RestoreProgress // one for each store that is or was restored
	Stores     []StoreHealth
	Dropped    map[string]int64 // dropped records by reason
	Misses     []Misses         // by node and cause
	Misplaced  []Misplaced      // inputs with keys in wrong partitions
	// Skew compares the records of the last two minutes with those of the average task of the same
	// sub-topology in this instance. 1 is average, 2 is twice as many. It is 0 if there is no other
	// task.
	Skew float64
	// HotKeys are the most frequent keys of these records, at most ten.
	HotKeys []HotKey
	// LargeEntries are the largest entries that were written in the last ten minutes: at most ten for
	// each store, of more than a kilobyte.
	LargeEntries []LargeEntry
	// LargeKeys are the keys with the most bytes in all their rows: at most ten for each store of
	// maps, lists, windows or joins. Only rows that were written since the task opened count.
	LargeKeys []LargeKey
	// DiskBytes is the space that the stores take on disk. It is up to five minutes old.
	DiskBytes int64
	// RestoreForecast estimates how long the task would take to restore into an empty directory. It
	// is zero if the task does not run, or has nothing to restore.
	RestoreForecast time.Duration
	// RestoreSpeedMeasured says that the forecast is based on restores that this instance has
	// measured. Otherwise their speed is a guess.
	RestoreSpeedMeasured bool
}

// HotKey is a key that at least one in a hundred records of a task has. The shares come from a
// sample. A change shows within about a minute.
type HotKey struct {
	Topic string
	Key   string  // as JSON, so a string has quotes; cut after 200 bytes
	Share float64 // part of all records that the task reads, from 0 to 1
}

// LargeEntry is a large entry of a store.
type LargeEntry struct {
	Store string
	Key   string // as in HotKey, without the window
	Bytes int64  // of key and value, as in the changelog
}

// LargeKey is a key with many rows in a store. The numbers are estimated from a sample: they are
// typically off by a tenth to a third, and may include aborted writes. A key is listed once it has
// 64 KiB, and about 2 to 4 % of the counted bytes. Versioned stores are left out.
type LargeKey struct {
	Store string
	Key   string // as in HotKey
	Rows  int64
	Bytes int64 // of keys and values, as in the changelog
}

// SlowPartition describes the partition that holds back the stream time of a task.
type SlowPartition struct {
	Topic     string
	Partition int32
	Since     time.Time     // when the event time of the partition last moved
	Behind    time.Duration // from stream time to the latest record; zero before there is a stream time
}

// HeldClock describes an operator whose stream time is held back, because earlier records may still
// come. Its windows close later, and no record is lost. This is normal in a backlog, and downstream
// of an operator in which records wait. If it is a problem, there is also a Notice.
//
// An operator is listed while its stream time takes more than 15 seconds to reach the time of a
// record.
type HeldClock struct {
	Node   string        // of the topology
	Time   time.Time     // of the clock; zero if it has not begun to move
	Behind time.Duration // from Time to the latest record; zero if Time is
	By     string        // the partition or operator that holds it back, for people
}

// Misses counts the records for which a join has found nothing, for one of these causes:
//
//   - "no_row": the table has no row of the key.
//   - "row_newer": the row is later than the record. Or an update of a versioned table is older
//     than the row.
//   - "expired": the record is older than the history of the table.
//   - "closed": the time in which a match could come from the other stream is over. An inner join
//     counts only records that come after this time.
//   - "null_key": the record has no key.
//
// A session window has a cause of its own, "cut". It counts the records that begin a new session
// because of MaxLength.
//
// Inner joins of a stream drop the records that they count, so TaskHealth.Dropped has them too. A
// foreign-key join counts "no_row" in the task of the right side, at the node
// `<name>-subscription-join-foreign`.
type Misses struct {
	Join    string // the node of the topology
	Cause   processor.Reason
	Records int64
}

// Misplaced describes an input with keys in wrong partitions. The right partition is the one that
// the topic's PartitionedBy chooses, or else Java's hash. A record in a wrong partition does not
// meet the rows and the other records of its key. A notice says what to do.
//
// kolk checks a sample of the keys if the task has state or a join: the first records, and then one
// in about a hundred. It does not check null keys, or topics that it writes itself. A topic with
// the partitioner of librdkafka or sarama is not listed if equal keys still reach the same task.
type Misplaced struct {
	Topic     string
	Sampled   int64 // checked keys
	Elsewhere int64 // checked keys in a wrong partition
	Partition int32 // where the first such key is
	Offset    int64
	Key       string // the first such key, as text
	Wanted    int32  // the partition to which the key belongs
}

// StoreHealth describes the size of a store. An entry that was written without being read may count
// only from the next checkpoint on, which finds out whether it is new.
type StoreHealth struct {
	Name           string
	Entries, Bytes int64 // at the last commit
	Pending        int64 // bytes of committed changes that are not on disk yet
	Expected       int64 // the number of entries that the store was declared with; 0 if none
	// Since is the event time from which on the store is complete. It is zero if no record is
	// missing. Earlier records are missing if the store was added to a running application, or if a
	// version without the store ran for a while. Config.AllowMovedOffsets sets it too: earlier
	// records may then be missing, or count twice.
	Since time.Time
}

// GlobalHealth describes a global table. Counts begin with the start of the App.
type GlobalHealth struct {
	Store    StoreHealth
	Topic    string
	Restores []RestoreProgress // one for each partition that is or was copied; the task is "global"
	Dropped  map[string]int64  // records that are not rows, by reason
}

// RestoreProgress says how far the restore of a store is. Position moves to End while the changelog
// is read. If the store was empty, its rows are written to disk afterwards.
//
// A few tasks are restored at a time, and the others wait.
type RestoreProgress struct {
	Task, Store   string
	Topic         string
	Partition     int32
	Position, End int64
	Records       int64 // read so far
	Bytes         int64
	Share         float64       // of the work that is done, from 0 to 1
	RecordsPerSec float64       // read, or written to disk afterwards
	Left          time.Duration // estimated, until all stores of the task are restored; zero if there is no estimate
	Stalled       time.Duration // since Position last moved; zero if it moves
	Done          bool
}

// Notice is a problem that somebody should look at. Subject says where, and Remedy what to do.
type Notice struct{ Subject, Problem, Remedy string }

// NoticeHealth is a notice with its kind. docs/notices.md lists the kinds.
type NoticeHealth struct {
	Kind                     string // such as "keys"; later releases may add kinds
	Severity                 string // "critical", "warning" or "info"
	Subject, Problem, Remedy string // as in Notice
	// WrongResults reports whether the kind means that results are or may be wrong, lost or repeated.
	// For the kind serde, it is false for an encryption rule.
	WrongResults bool
}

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

// snapshot returns the status of the instance, with the parts that the instance does not report.
func (a *App) snapshot() report.Snapshot {
	s := a.status.Snapshot()
	s.WantedStandbys = a.config.Standbys
	if id := a.queries.NoAddress(); id != "" {
		s.Notices = append(s.Notices, notice.Notice{Kind: notice.NoAddress, Subject: "instance " + id,
			Problem: "queries of its state fail, because the group does not know its address",
			Remedy:  "set HTTP.URL of each instance, or name a host in HTTP.Listen"})
	}
	in := instanceOf(a)
	if in == nil {
		return s
	}
	order := in.Pauses()
	s.Pauses, s.IsPaused = order.Pauses, order.Stage >= pause.Draining
	s.MissingStandbys, s.PlannedMoves = in.MissingStandbys(), in.PlannedMoves()
	if s.State == report.Running && in.IsTrial() {
		s.Reason += "; another version writes the real outputs"
	}
	if order.Role.Heir != "" {
		s.IsReady = false
		if s.State == report.Running {
			s.Reason += "; this one is retired"
		}
	}
	if s.State == report.Running && s.IsPaused {
		s.Reason += "; the application is paused" // probes show this to everybody, so without its reason
	}
	return s
}

func healthOf(s report.Snapshot) Health {
	h := Health{State: State(s.State), Since: s.Since, Reason: s.Reason, Err: s.Err, URL: s.URL, Ready: s.IsReady,
		RestoreLeft: s.RestoreLeft, Commits: s.Commits, Records: s.Records, MissingStandbys: s.MissingStandbys}
	for _, n := range s.Notices {
		h.Notices = append(h.Notices, Notice{n.Subject, n.Problem, n.Remedy})
	}
	for _, n := range slices.Concat(s.Notices, s.Infos) {
		h.AllNotices = append(h.AllNotices, NoticeHealth{Kind: string(n.Kind), Severity: n.Severity(),
			Subject: n.Subject, Problem: n.Problem, Remedy: n.Remedy, WrongResults: n.MeansWrongResults()})
	}
	for _, id := range slices.Sorted(maps.Keys(s.Tasks)) {
		h.Tasks = append(h.Tasks, taskHealthOf(s.Tasks[id]))
	}
	for _, g := range s.Globals {
		h.Globals = append(h.Globals, GlobalHealth{Store: StoreHealth(g.Store), Topic: g.Table.Topic,
			Restores: progressOf(report.GlobalTask, g.Copies), Dropped: g.Dropped})
	}
	for _, id := range slices.Sorted(maps.Keys(s.Replicas)) {
		r := s.Replicas[id]
		h.Standbys = append(h.Standbys,
			StandbyHealth{Task: r.Task, WarmUp: r.IsWarmUp, State: StandbyState(r.State), Lag: r.Lag, Age: r.Age()})
	}
	for _, c := range s.Copies {
		h.Copies = append(h.Copies, CopyProgress(c))
	}
	for _, m := range s.PlannedMoves {
		h.PlannedMoves = append(h.PlannedMoves, PlannedMove(m))
	}
	for _, p := range s.Pauses {
		h.Pauses = append(h.Pauses, PauseHealth{p.Holder, p.Reason, p.Since, p.Stage.String()})
	}
	return h
}

func taskHealthOf(r report.TaskStatus) TaskHealth {
	h := TaskHealth{Task: r.ID, State: TaskState(r.State), Worker: r.Worker, Lag: r.Lag, StreamTime: r.StreamTime,
		ClosedIdle: r.ClosedIdle, Dropped: r.Dropped, Waiting: r.Waiting, Skew: r.Skew,
		Restores: progressOf(r.ID, r.Restores), DiskBytes: r.DiskBytes,
		RestoreForecast: r.Forecast, RestoreSpeedMeasured: r.IsSpeedMeasured}
	if p := r.Slowest; p != nil {
		h.Slowest = &SlowPartition{p.Topic, p.Partition, p.Since, p.Behind}
	}
	for _, c := range r.Held {
		h.Held = append(h.Held, HeldClock(c))
	}
	for _, st := range r.Stores {
		h.Stores = append(h.Stores, StoreHealth(st))
	}
	for _, m := range r.Misses {
		h.Misses = append(h.Misses, Misses{Join: m.Node, Cause: processor.Reason(m.Cause), Records: m.Count})
	}
	for _, k := range r.HotKeys {
		h.HotKeys = append(h.HotKeys, HotKey(k))
	}
	for _, e := range r.LargeEntries {
		h.LargeEntries = append(h.LargeEntries, LargeEntry(e))
	}
	for _, k := range r.LargeKeys {
		h.LargeKeys = append(h.LargeKeys, LargeKey(k))
	}
	for _, p := range keycheck.Wrong(r.PartitionChecks) {
		e := p.Example
		h.Misplaced = append(h.Misplaced, Misplaced{Topic: p.Topic, Sampled: p.Sampled, Elsewhere: p.Misplaced,
			Partition: e.Partition, Offset: e.Offset, Key: e.Key, Wanted: e.Expected})
	}
	return h
}
