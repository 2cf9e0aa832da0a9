package kolk

import (
	"context"
	"fmt"
	"log/slog"
	"runtime/debug"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/processor"
)

// Hooks are functions that an App calls when something happens. Any of them may be nil. The App
// waits for a function to return, so it must be quick. Several goroutines may call a function at
// the same time. A read of a store waits for seconds while its task is not running, so in a hook
// give it a short timeout.
//
// A panic in a function ends Run with an error, and its stack is logged. After a panic in OnState,
// OnTask, OnRestore, OnCommit or OnCheckpoint, the App first commits and hands over its tasks. If
// another hook panics inside an operator, the record may fail under its error policy instead.
type Hooks struct {
	// OnState is called when the App changes its state.
	OnState func(from, to State)
	// OnTask is called when a task changes its state.
	OnTask func(task string, from, to TaskState)
	// OnRestore is called when the restore of a task's stores begins, about once a second, and when it
	// ends. After a warm-up, the restore is only what the task still lacks.
	OnRestore func(RestoreProgress)
	// OnCommit is called after each commit of a worker that had something to commit. err says why
	// nothing was committed.
	OnCommit func(worker int, took time.Duration, err error)
	// OnCheckpoint is called after each checkpoint of a task, but not of a standby or a warm-up.
	OnCheckpoint func(task string, rows int, took time.Duration, err error)
	// OnDrop is called for each dropped record. If the record is processed again, OnDrop is called
	// again.
	OnDrop func(Drop)
	// OnMiss is called for each record that Misses counts. If a join drops the record, OnDrop is
	// called too.
	OnMiss func(Drop)
	// OnProcess is called before a task processes a record. Records that follow from it are sent with
	// ctx, which the hooks of the Kafka client see. done is called afterwards. hasState reports
	// whether the task has stores: then results depend on other records too. Package tracing has such
	// a function.
	OnProcess func(record *kgo.Record, hasState bool) (ctx context.Context, done func(error))
	// OnDeadLetter is called for each record that is sent to a topic for dead letters.
	OnDeadLetter func(node string, err error)
}

// Drop describes a record that was dropped, or that Misses counts. It lacks the stream time: to see
// how late a record was, compare Time with the records before it in its partition.
type Drop struct {
	Task, Node string
	Reason     processor.Reason
	Time       time.Time          // event time
	Source     processor.Metadata // where the record was read; empty for a record of a timer
}

// forStatus returns the hooks that the status of the instance calls.
func (h *guardedHooks) forStatus() report.Hooks {
	return report.Hooks{State: h.state, Task: h.task, Commit: h.commit, Checkpoint: h.checkpoint, Restoring: h.restoring}
}

func (h *guardedHooks) state(from, to report.State) {
	if h.OnState != nil {
		defer h.catch("OnState")
		h.OnState(State(from), State(to))
	}
}

func (h *guardedHooks) task(task string, from, to report.TaskState) {
	if h.OnTask != nil {
		defer h.catch("OnTask")
		h.OnTask(task, TaskState(from), TaskState(to))
	}
}

func (h *guardedHooks) commit(worker int, took time.Duration, err error) {
	if h.OnCommit != nil {
		defer h.catch("OnCommit")
		h.OnCommit(worker, took, err)
	}
}

func (h *guardedHooks) checkpoint(task string, rows int, took time.Duration, err error) {
	if h.OnCheckpoint != nil {
		defer h.catch("OnCheckpoint")
		h.OnCheckpoint(task, rows, took, err)
	}
}

// dropHook returns f for the engine to call; nil if f is nil.
func dropHook(f func(Drop)) func(drops.Drop) {
	if f == nil {
		return nil
	}
	return func(d drops.Drop) {
		f(Drop{Task: d.Task, Node: d.Node, Reason: processor.Reason(d.Reason), Time: time.UnixMilli(d.Time),
			Source: processor.Metadata{Topic: d.Topic, Partition: d.Partition, Offset: d.Offset}})
	}
}

// guardedHooks calls the hooks that belong to no record. They only observe, so after a panic the
// App can stop in order, with a commit. Run then returns the panic.
type guardedHooks struct {
	*Hooks
	log    *slog.Logger
	intact context.Context // ends with the first panic as its cause
	fail   context.CancelCauseFunc
}

func guardHooks(hooks *Hooks, log *slog.Logger) *guardedHooks {
	h := &guardedHooks{Hooks: hooks, log: log}
	h.intact, h.fail = context.WithCancelCause(context.Background())
	return h
}

// catch is deferred around the call of a hook.
func (h *guardedHooks) catch(name string) {
	p := recover()
	if p == nil || h.err() != nil {
		return
	}
	err := fmt.Errorf("kolk: Hooks.%s: %w", name, &current.PanicError{Value: p})
	h.log.Error("stopping after an error", "error", err, "stack", string(debug.Stack()))
	h.fail(err)
}

// err returns the first panic, or nil.
func (h *guardedHooks) err() error { return context.Cause(h.intact) }

// untilPanic calls run with a context that a panic ends.
func (h *guardedHooks) untilPanic(ctx context.Context, run func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(h.intact, cancel)()
	err := run(ctx)
	if err != nil {
		return err
	}
	return h.err()
}

// progressOf returns the restores of a task's stores, or the copies of a global table's partitions.
func progressOf(task string, all []report.RestoreState) (out []RestoreProgress) {
	for _, st := range all {
		p := RestoreProgress{Task: task, Store: st.Store, Topic: st.Topic, Partition: st.Partition,
			Position: st.Position, End: st.End, Records: st.Records, Bytes: st.Bytes, Share: st.Share,
			RecordsPerSec: st.Rate, Left: st.Left, Done: st.Done}
		if !st.StalledSince.IsZero() {
			p.Stalled = time.Since(st.StalledSince)
		}
		out = append(out, p)
	}
	return out
}

// restoring calls OnRestore for each restore about once a second, until the caller calls done. A
// restore that is done is reported once.
func (h *guardedHooks) restoring(ctx context.Context, task string, all []report.Restore) (done func()) {
	hook := h.OnRestore
	if hook == nil {
		return func() {}
	}
	isDone := make([]bool, len(all))
	call := func() {
		defer h.catch("OnRestore")
		for i, p := range progressOf(task, report.States(all)) {
			if !isDone[i] {
				hook(p)
				isDone[i] = p.Done
			}
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		tick := time.NewTicker(time.Second)
		defer tick.Stop()
		for {
			call()
			select {
			case <-tick.C:
			case <-ctx.Done():
				call()
				return
			}
		}
	}()
	return func() { cancel(); <-ended }
}
