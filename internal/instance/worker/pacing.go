package worker

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/fetcher"
	"github.com/kolkstreams/kolk/internal/instance/pace"
)

// Package pace decides when a worker commits and fetches. This file tells it what it needs to know.

// newPacer returns the pacer of a worker whose client is open.
func (w *Worker) newPacer(now time.Time) *pace.Pacer {
	env := w.env
	return pace.New(pace.Config{
		CommitEvery: env.CommitEvery, TransactionTimeout: env.TransactionTimeout, Adapts: env.AdaptsCommits,
		IsExactlyOnce: env.Guarantee == exactlyonce.ExactlyOnce, OutputLingers: w.sink.earlySends.isEnabled,
		MaxIdle: env.MaxIdle, Instance: &env.pacing, IsUpstream: env.Surveyor.Plan.IsUpstream,
		Repartitions: slices.ContainsFunc(env.Graph.Outputs(), func(out *graph.Output) bool { return out.Repartition }),
		MoreTasks:    env.MoreTasks, FeignsBacklog: env.FeignsBacklog,
	}, now)
}

// forPacer describes the worker as it is now.
func (w *Worker) forPacer() pace.Worker {
	return pace.Worker{
		Now: time.Now(), Waited: w.driver.Waited(), Records: w.records, IsResting: w.isResting(),
		HasCaller: len(w.callers.waiting) > 0, HasLargeBatches: w.fetcher.HasLargeBatches(),
		Tasks: pacedTasks{w},
	}
}

// pacedTasks implements pace.Tasks. It is only a pointer, so an interface holds it without an
// allocation.
type pacedTasks struct{ w *Worker }

func (p pacedTasks) Len() int        { return len(p.w.tasks) }
func (p pacedTasks) HasQueued() bool { return slices.ContainsFunc(p.w.tasks, (*Task).hasQueued) }
func (p pacedTasks) Dirty() int64    { return p.w.countDirty(p.w.tasks...) }

func (p pacedTasks) At(i int) pace.Task {
	t, now := p.w.tasks[i], p.w.clock.uptime()
	wait := t.WaitsFor(now)
	return pace.Task{
		Sub: t.sub.ID, Backlog: &t.backlog, Lag: t.lag(), IsReady: wait.Until <= now, WaitsFor: wait.Reason,
		HasUncommitted: t.HasUncommitted(), IsWatched: len(t.watchers.keys) > 0,
		IsPrompt: t.isPrompt, MayWaitForMaxIdle: t.mayWaitForMaxIdle(),
	}
}

func (p pacedTasks) NextTimer(latest time.Time) time.Time {
	lag := p.w.clock.slow.lag(time.Now())
	now, due := time.Now().UnixMilli(), latest.UnixMilli()
	for _, t := range p.w.tasks {
		due = min(due, t.Clocks().NextWall(now+lag)-lag)
	}
	return latest.Add(time.Duration(max(due, now)-latest.UnixMilli()) * time.Millisecond)
}

// adaptInterval moves the next commit, if the pacer says so.
func (w *Worker) adaptInterval() {
	if w.state != processing {
		return
	}
	switch w.pacer.Adapt(w.forPacer()) {
	case pace.CommitNow:
		w.commitNow = true
	case pace.Postponed:
		w.setCommitTimer(w.untilCommit())
	}
}

// setCommitTimer interrupts processing after some time, because a commit is due then.
func (w *Worker) setCommitTimer(after time.Duration) {
	w.commitDueAt.Store(0)
	w.timer.Reset(after)
}

// withdrawCommitInterrupt follows a commit. If its timer still interrupted, the tasks would take a
// single record, and timers of the wall clock would overtake the others that have come meanwhile.
func (w *Worker) withdrawCommitInterrupt() {
	w.interruptOnlyIfAwake()
	// The timer of the next commit runs already, and fires only once. Without its interrupt, slow
	// records could keep the transaction open until it times out.
	if w.commitDueAt.Load() != 0 {
		w.interrupt.Store(true)
	}
}

// untilCommit returns the rest of the commit interval.
func (w *Worker) untilCommit() time.Duration {
	return w.pacer.UntilCommit(time.Now(), w.driver.Waited())
}

// isPrompt reports whether it matters when the tasks of a sub-topology get their records.
func isPrompt(g *graph.Graph, sub *graph.Sub) bool {
	// Without ordering, arrival decides whether a record finds its row. After a sleep, the
	// responses of two brokers would race, although the row was written long before.
	if len(sub.Inputs) > 1 && !g.IsOrdered {
		return true
	}
	return slices.ContainsFunc(sub.Nodes, func(n *graph.Node) bool {
		if n.Holds == graph.UntilAnswer { // the answer of its call would miss the commit
			return true
		}
		// Released programs may count on the moment at which these run. Those of NewStrict cannot.
		looksUpCurrentRows := len(n.Globals) > 0 // the table does not wait for the task
		mayShowTiming := looksUpCurrentRows || n.IsProcessor || isOnlyForEffects(sub, n)
		return mayShowTiming && g.Strict == nil
	})
}

// mayWaitForMaxIdle reports whether the task merges partitions, and waits for quiet ones.
func (t *Task) mayWaitForMaxIdle() bool {
	merges := len(t.inputs) > 1 || t.sub.Inputs[0].IsSorted
	return merges && t.worker.env.MaxIdle > 0
}

// lag returns how many records of its inputs the task knows of, and has not processed.
func (t *Task) lag() (sum int64) {
	for _, i := range t.inputs {
		sum += t.Inputs().Lag(i)
	}
	return sum
}

// notePoll tells the pacer of a poll. Call it before the tasks get the records.
func (w *Worker) notePoll(fs kgo.Fetches) {
	records, isBehind := 0, false
	fs.EachPartition(func(p kgo.FetchTopicPartition) {
		if n := len(p.Records); n > 0 {
			records += n
			isBehind = isBehind || p.Records[n-1].Offset+1 < p.LastStableOffset
		}
	})
	if records > 0 {
		w.pacer.Polled(w.forPacer(), pace.Poll{Records: records, HasMore: isBehind || records == fetcher.PollRecords})
	}
}

// isOnlyForEffects reports whether a node has no result to commit, like a Peek at the end.
func isOnlyForEffects(sub *graph.Sub, n *graph.Node) bool {
	isSink := slices.ContainsFunc(sub.Outputs, func(o *graph.Output) bool { return o.Node == n })
	hasChild := slices.ContainsFunc(sub.Nodes, func(c *graph.Node) bool { return slices.Contains(c.Parents, n) })
	return n.IsRowByRow && n.WrittenStore == "" && !isSink && !hasChild
}
