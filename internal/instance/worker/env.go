package worker

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/patterns"
	"github.com/kolkstreams/kolk/internal/cluster/retention"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
	"github.com/kolkstreams/kolk/internal/instance/container"
	"github.com/kolkstreams/kolk/internal/instance/pace"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/instance/peercopy"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/instance/statedir"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/state"
)

// Config has the settings of the application that workers go by. kolk.Config documents them.
type Config struct {
	Application string
	InstanceID  string
	Guarantee   exactlyonce.Guarantee

	CommitEvery, CheckpointEvery       time.Duration
	SessionTimeout, TransactionTimeout time.Duration
	MaxIdle, MaxAhead, CloseIdle       time.Duration

	Memory, MinFreeDisk int64
	Fit                 container.Fit
	AllowMovedOffsets   bool
	AllowDroppedFields  bool
	// AdaptsCommits is set if CommitEvery is the default, and not the user's: see package pace.
	AdaptsCommits bool
	// FeignsBacklog extends the default interval without any lag. Only tests with faults set it.
	FeignsBacklog bool
	// CommitAfter ends each transaction after so many records and items of due work, unless it is 0.
	// Only the simulator sets it.
	CommitAfter int
	// MoreTasks is added to the number of tasks that sets the pace. Only the simulator sets it.
	MoreTasks int
	// IgnoresDelays lets a partition be idle as soon as it is read: see progress.MostAtEnd. Only dev
	// sets it, where no record is on its way.
	IgnoresDelays bool
	Advise        func(notice.Notice) // see engine.Env

	OnDecode, OnProcess, OnProduce graph.Policy
	SkipRecords, SharedOutputs     []string

	// Dropped, Missed and DeadLettered are called for records that an operator drops, that find no
	// partner in a join, and that go to a dead letter topic. They may be nil.
	Dropped, Missed func(drops.Drop)
	DeadLettered    func(node string, err error)
	// Trace is called before each record; kolk.Hooks.OnProcess documents it. It may be nil.
	Trace func(record *kgo.Record, hasState bool) (ctx context.Context, done func(error))
}

// SetKeys reads which keys of stores the command `state set` has written. It is no part of Config,
// or each user's package would compile the generic types that a Cluster reaches.
type SetKeys func(context.Context, *cluster.Cluster) (wasSet func(store string, key []byte) bool, err error)

// Env is what workers need from their instance, and share. Only Globals changes once tasks run.
type Env struct {
	Config
	Context   context.Context // ends when the instance fails or is about to stop
	SetKeys   SetKeys
	Graph     *graph.Graph
	Cluster   *cluster.Cluster
	Dir       *statedir.Dir
	Patterns  *patterns.Watcher
	Retention *retention.Keeper
	Budget    *state.Budget
	Limits    Limits
	Loads     *Loads
	Copier    *peercopy.Client
	Globals   Globals
	// Past is what the start of the instance has found.
	Past upgrade.Result
	// Replays are those of engine.Env. The start reads them.
	Replays *current.Replays
	// ConfluentKeys is that of engine.Env. The start sets it when it has bound the serdes.
	ConfluentKeys meta.Number

	Surveyor *Surveyor
	Pauses   *pause.Agent
	Host     Host
	Observer *report.Status
	Log      *slog.Logger

	sent        sent
	pacing      pace.Instance
	lastCommits sync.Map                  // *confirmedCommit by inputKey
	started     atomic.Pointer[time.Time] // see uptimeStart
	slowClock   slowClock
	atStart     offsetsAtStart
	asideReport sync.Mutex // is held by ReportAside
}

// taskCount returns the number of tasks of a graph, on all instances.
func (env *Env) taskCount(g *graph.Graph) (n int) {
	for _, s := range g.Subs {
		n += int(env.Cluster.Topics.Tasks(s))
	}
	return n
}

// Limits are shares of the memory budget, in bytes.
type Limits struct {
	Dirty   int64 // of a worker: changes that are not committed
	Pending int64 // of a task: changes that are committed and not on disk
	Held    int64 // of a task: rows that only a checkpoint can drop from memory
	Queued  int64 // of a worker: records that were fetched and wait
}

// Host is the instance, as its workers use it.
type Host interface {
	// Identity returns the membership under which the tasks were assigned, and whether it holds.
	Identity() (exactlyonce.Identity, bool)
	// Rejoin makes the group assign again.
	Rejoin()
	// Reopen opens a task anew once it is closed, unless the instance is giving it away.
	Reopen(*Task)
	// Fail ends the instance with its first error.
	Fail(error)
	// Go runs a function in the background. It returns false if the instance is about to stop.
	Go(func()) bool
	// StatefulTasks returns how many tasks with stores the instance has, with its standbys.
	StatefulTasks() int
	// FreeDisk makes the standbys delete their stores, and returns a function that waits for that. It
	// returns nil if that frees nothing, and has freed nothing since the given time.
	FreeDisk(since time.Time) (wait func())
}

// Owner says in notices who has a store, or who waits for a server.
type Owner struct {
	Name        string // such as "task 0_1"
	Task, Store string // empty if the owner is no task, or no global table
}

// TaskOwner returns a task as an Owner.
func TaskOwner(id string) Owner { return Owner{Name: "task " + id, Task: id} }

// Retry calls f again while a serde gets no answer from its server, such as a schema registry.
func (env *Env) Retry(ctx context.Context, who Owner, f func() error) error {
	defer env.outage(who, nil)
	return retry.Policy{If: current.IsOutage, Pause: firstWait, MaxPause: longestWait}.Do(ctx, func() error {
		err := f()
		if current.IsOutage(err) && ctx.Err() == nil {
			env.outage(who, err)
		}
		return err
	})
}

// The pauses between two questions of a serde to a server that does not answer.
const (
	firstWait   = 200 * time.Millisecond
	longestWait = 10 * time.Second
)

// outage sets the notice of an outage that serdes meet, or ends the notice if err is nil.
func (env *Env) outage(who Owner, err error) {
	n := notice.Notice{Kind: notice.Outage, Subject: "serdes of " + who.Name, Task: who.Task, Store: who.Store}
	if e, ok := errors.AsType[*current.RecordError](err); ok {
		n.Node = e.Node
	}
	if err != nil {
		n.Problem = err.Error()
		n.Remedy = "check whether the server of this error answers, and accepts the application: a schema registry, " +
			"a broker, or a service that a function calls; kolk tries again until it does, and no record is lost"
	}
	env.Observer.Notice(n)
}
