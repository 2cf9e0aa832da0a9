package engine

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/global"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
)

// Env is what a task needs from its process. It outlives the task. The parts of the task copy what
// they need when it is opened, so only Output, TransactionalID and Yield may change afterwards.
type Env struct {
	App     string
	Context context.Context // ends when the task is closed
	Log     *slog.Logger
	Output  Sink
	// Partitions returns the number of partitions of a topic; 0 if the topic does not exist, and -1
	// if nobody can say at the moment.
	Partitions func(topic string) int32
	// IsCompacted reports whether a topic is known to be compacted. If it is nil, none is.
	IsCompacted func(topic string) bool
	// CheckGrowth returns an error unless brokers confirm what Partitions says; may be nil.
	CheckGrowth func(topic string) error
	// Disk and Memory are the backends of the task's stores: Memory for stores declared InMemory,
	// Disk for all others. Disk may be nil if there are no others.
	Disk, Memory state.Backend
	// Locations says where the rows of each store are in its backend, by index of the store. It may
	// be nil if the backends are empty.
	Locations []meta.Location
	Budget    *state.Budget
	// Wall returns the wall clock time in ms.
	Wall func() int64
	// CheckWall is called before a date is taken for wrong. It may move Wall forward, and may be nil.
	CheckWall func(at int64)
	// OnDecode, OnProcess and OnProduce are the policies for nodes without one of their own. Unset
	// means Stop.
	OnDecode, OnProcess, OnProduce graph.Policy
	SkipRecords                    []string // records that are dropped unread: see current.RecordName
	// Replays are those that a later pass repeats; may be nil.
	Replays *current.Replays
	// MaxIdle is how long the task waits for an empty input, in ms; if negative, it never waits.
	MaxIdle int64
	// MaxAhead is how far event times may be past the wall clock, in ms. Records with later times
	// are dropped. 0 means no limit.
	MaxAhead int64
	// CloseIdle is the time without records, in ms, after which the wall clock moves stream time; 0
	// means never.
	CloseIdle int64
	// KeepsAborted is set if changelogs keep the records of a commit that has failed: at-least-once.
	KeepsAborted bool
	// Plan says which clocks have limits. If it is nil, the sub-topology counts as the whole graph.
	Plan *progress.Plan
	// HasOldEnds is set if the ends that come with fetches may be out of date: see input/ends.go.
	// That is so with brokers, where the wall clock is real too. So it also turns on the delays of
	// producers, the distrust of future times, and the wait of wall timers: see mostAtEnd, distrusts
	// and awaitBacklog.
	HasOldEnds bool
	// IgnoresDelays turns the delays of producers off again.
	IgnoresDelays bool
	// Advise gets the notices about likely mistakes in the user's code. It also turns on the checks
	// that cost too much in production, where it is nil.
	Advise func(notice.Notice)
	// IsReplay is set if the driver itself gives the tasks their records in the order of the log.
	IsReplay bool
	// Leeway is by how many ms event times may be past the wall clock, and still count for places.
	Leeway int64
	// ScratchDir is for the records of sorted inputs that do not fit into memory: see order.NewQueue.
	ScratchDir string
	// AheadRecords is how many records of users' topics the task may take past the limit of
	// input.Queues.SetAheadLimit before it waits for other tasks. 0 means that it never waits.
	AheadRecords    int64
	TransactionalID string
	// TopicID returns the id of a topic. It is nil if ids are not known.
	TopicID func(topic string) [16]byte
	// Committed has the committed offsets of the inputs, by index of the input; nil if there are
	// none. Only Open reads it and Former: ask carried.Past.
	Committed []meta.Committed
	// Former has, in its Parts, the stores whose latest clocks are not in Committed, because other
	// inputs fed the stores in the version before. It has their bookmarks too. See
	// upgrade.Starts.Clocks.
	Former meta.Meta
	// Globals are the open global tables of the process, by store name.
	Globals map[string]*global.Table
	// HasOtherProducers is set if other programs have chosen the partitions in users' topics, so that
	// a key does not tell its task.
	HasOtherProducers bool
	// Writes is committed as meta.Remarks.Writes.
	Writes []uint32
	// ConfluentKeys is committed as meta.Source.ConfluentKeys.
	ConfluentKeys meta.Number
	// KeepsDrops is set if the task writes to graph.DroppedTopic. A recomputation does not, because
	// the application has kept the records.
	KeepsDrops bool
	// Dropped is called for every dropped record; may be nil.
	Dropped func(drops.Drop)
	// Missed is called for every record for which a join finds no partner, with the cause; may be
	// nil.
	Missed func(drops.Drop)
	// Trace is called before the operators take a record. The result is called afterwards. Trace may
	// be nil.
	Trace func(*Rec) (done func(error))
	// Yield is called before each result, expired entry and timer that is due, and reports whether the
	// step ends there. items counts the calls in this step. isResumed is set from the second step on.
	// If Yield is nil, everything is done in one step.
	Yield func(items int, isResumed bool) bool
	// Wake tells the task's goroutine that a call has ended: see inflight.Caller. If it is nil, calls
	// block.
	Wake func()
	// MayBlock returns how long the task may wait for a call now. If it is nil, there is no limit.
	MayBlock func() time.Duration
	// Delay, in place of Wake, lets a test decide when the result of a call is there: once it has
	// called end, on the task's goroutine.
	Delay func(end func())
	// DeadLettered is called for every record sent to a dead letter topic; may be nil.
	DeadLettered func(node string, err error)
}

// Sink receives the records that a task sends. Emit must copy what it keeps. Partition -1 means any
// partition, because the key is null. An error means that this one record cannot be written. The
// policy for such records then decides.
type Sink interface {
	Emit(topic string, partition int32, key, value []byte, at int64, headers []Header) error
}

// Task is a sub-topology on one partition, as a driver sees it. Only one goroutine may use it.
type Task struct {
	ID        string
	Sub       *graph.Sub
	Partition int32

	parts
	taskEnv
	operators
	activity
}

// Context is a Task as its operators see it. The two have the same memory and different methods, so
// an operator cannot commit, and a driver cannot send. They share only the accessors of
// the parts. Context is no interface, because operators call it for each record.
type Context Task

func (t *Task) context() *Context { return (*Context)(t) }

// taskEnv is what a task has from its process.
type taskEnv struct {
	env         Env
	inputs      []string // the full names of the topics
	isOrdered   bool
	boundSerdes []boundSerde
}

// operators is what the operators have registered with their task. Each Rollback builds them again.
type operators struct {
	begins       []func() error
	beforeCommit []func()
	closers      []func() error
	fills        []fill
}

// activity says where a task is in its life, and what the next commit must do.
type activity struct {
	failed   error
	hasBegun bool        // Begin was called
	isFrozen bool        // see Frozen
	traced   func(error) // the last result of Env.Trace, until it is called
	checks   checks

	hasUncommitted  bool // a record was sent, or Begin has written; the parts have flags too
	commitFirst     bool // see CommitFirst
	commitRequested bool // a processor requested a commit
}

// Open opens a task: its stores, and then its operators. The stores start with the rows of their
// backends' last checkpoint.
func Open(sub *graph.Sub, partition int32, env Env) (*Task, error) {
	if env.Locations == nil {
		env.Locations = meta.CheckpointData{}.Locations(sub.Stores)
	}
	if env.Plan == nil {
		env.Plan = progress.New(&graph.Graph{Subs: []*graph.Sub{sub}}, nil)
	}
	if env.Plan.IsOneLog() && !env.IsReplay {
		env.MaxIdle = max(env.MaxIdle, 0) // without waiting for fetches there is no order
	}
	t := &Task{ID: sub.TaskID(partition), Sub: sub, Partition: partition,
		taskEnv: taskEnv{env: env, isOrdered: env.Plan.IsOneLog()}}
	for _, in := range sub.Inputs {
		t.inputs = append(t.inputs, in.Full(env.App))
	}
	if err := t.openParts(); err != nil {
		return nil, err
	}
	if err := t.build(false); err != nil {
		t.globals.Close()
		return nil, err
	}
	t.readers.GuardKeys()
	return t, nil
}

// build builds the operators. Each Rollback builds new ones.
func (t *Task) build(isRebuilt bool) (err error) {
	defer t.recoverError("open", &err)
	t.operators = operators{}
	t.clocks.ForgetOperators()
	t.readers.ForgetOperators()
	t.stores.ForgetOperators()
	t.calls.ForgetOperators()
	t.current.Reset()
	t.current.SetInitializing(true)
	defer t.current.SetInitializing(false)
	err = t.globals.Open(global.Config{Context: t.env.Context, Nodes: t.Sub.Nodes, Tables: t.env.Globals,
		Now: t.context().Clocks().WriteTime})
	if err == nil {
		err = t.Sub.Build.(func(*Context) error)(t.context())
	}
	if err != nil {
		t.failed = fmt.Errorf("task %s: %w", t.ID, t.current.Drain().Excuse(err))
		return t.failed
	}
	t.clocks.Bind(isRebuilt)
	if in := t.readers.Unread(); in != nil {
		t.failed = fmt.Errorf("task %s: nothing reads input %s", t.ID, in.Name)
		return t.failed
	}
	return nil
}

// Begin calls the functions that the operators have registered by OnBegin. Call it once, when the
// stores are restored and all inputs are started. After an error, Rollback tries again.
func (t *Task) Begin() (err error) {
	defer t.recoverError("open", &err)
	t.globals.PinForProcessors()
	if !t.hasBegun {
		t.clocks.InheritSteps()
	}
	t.hasBegun = true
	t.current.SetInitializing(true)
	defer t.current.SetInitializing(false)
	for _, f := range t.begins {
		if err := f(); err != nil {
			t.failed = fmt.Errorf("task %s: %w", t.ID, t.current.Drain().Excuse(err))
			return t.failed
		}
	}
	t.clocks.Begin()
	if dirty, _, _ := t.stores.UnwrittenBytes(); dirty > 0 {
		t.hasUncommitted = true
	}
	return nil
}

// boundSerde is a serde that was bound to a topic. The task keeps it, because each Rollback builds
// the operators again.
type boundSerde struct {
	at       serde.Target
	from, to any
}

// Bound returns a serde that is bound to a topic. It calls bind only if it has not yet bound the
// same serde to this topic.
func (t *Context) Bound(at serde.Target, s any, bind func() (any, error)) (any, error) {
	for _, b := range t.boundSerdes {
		if b.at == at && serde.Same(b.from, s) {
			return b.to, nil
		}
	}
	to, err := bind()
	if err != nil {
		return nil, &state.Unbound{Topic: at.Topic, Key: at.Key, Err: err}
	}
	t.boundSerdes = append(t.boundSerdes, boundSerde{at, s, to})
	return to, nil
}

// Env returns what the task received when it was opened.
func (t *taskEnv) Env() *Env { return &t.env }

// OnBegin registers a function that is called before the first record. The function may use stores:
// they are restored then, and they are not yet while the operators are built. It must not send
// records.
func (t *Context) OnBegin(f func() error) { t.begins = append(t.begins, f) }

// BeforeCommit registers a function that is called before each commit. It may write to stores and
// send records. Several functions are called in the order of their registration.
func (t *Context) BeforeCommit(f func()) { t.beforeCommit = append(t.beforeCommit, f) }

// OnClose registers a function that is called when the task is closed, and before its operators are
// built again.
func (t *Context) OnClose(f func() error) { t.closers = append(t.closers, f) }

// RequestCommit requests a commit after the record that is being processed.
func (t *Context) RequestCommit() { t.commitRequested = true }

// WantsCommit reports whether the task needs a commit now: a processor requested one, or
// CommitFirst was called.
func (t *Task) WantsCommit() bool { return t.commitRequested || t.commitFirst }

// Close closes the operators and drops all entries that are not committed. Committed entries can
// still be frozen. The owner of the backends closes them.
func (t *Task) Close() (err error) {
	err = t.closeOperators()
	defer t.recoverError("close", &err)
	t.globals.Close()
	t.queues.Close()
	t.stores.Rollback()
	return err
}

// Release gives the memory of the stores back to the budget. Call it last: after Close, and after
// the checkpoint that may follow Close.
func (t *Task) Release() {
	t.globals.Close()
	t.stores.Close()
}

// closeOperators calls all closers, even if one of them fails, and returns the first error.
func (t *Task) closeOperators() (first error) {
	closers := t.closers
	t.closers = nil
	t.current.SetInitializing(true)
	defer t.current.SetInitializing(false)
	for _, f := range closers {
		if err := t.closeOne(f); err != nil && first == nil {
			first = err
		}
	}
	return first
}

func (t *Task) closeOne(f func() error) (err error) {
	defer t.recoverError("close", &err)
	t.globals.PinForProcessors()
	if err := f(); err != nil {
		return fmt.Errorf("task %s: close: %w", t.ID, err)
	}
	return nil
}
