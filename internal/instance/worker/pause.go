package worker

import (
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/instance/buildinfo"
	"github.com/kolkstreams/kolk/internal/instance/pause"
)

const (
	// blockedAfter is how long a draining task may wait, such as for an outage or for MaxIdle.
	blockedAfter = 2 * time.Second
	// loopFor is how long a pause without offsets drains users' topics between sub-topologies. Other
	// producers may write them too, or they may form a loop.
	loopFor = 5 * time.Second
	// callsFor is how long a pause that wants results waits for calls in the background. Then their
	// records stay stored.
	callsFor = 10 * time.Second
)

// pausing is the order that a worker follows.
type pausing struct {
	order      *pause.Order // nil before the first
	stage      pause.Stage
	since      time.Time // when the order came
	tookRecord time.Time // when a resting task last did
	stopsLoops bool
	ownRound   *progress.Round // see Worker.SetRound
}

// acknowledged is what a task has told the coordinator of a pause.
type acknowledged struct {
	last      pause.Ack
	at        time.Time
	limits    []int64
	processed int64     // engine.Task.Processed
	moved     time.Time // when the task last had no record, or took one
	survey    uint64    // the digest of the last survey if it has left nothing to do; else 0
}

// Wake makes the worker look at the order of Env.Pauses.
func (w *Worker) Wake() { w.wake() }

// isResting reports whether a pause forbids new work.
func (w *Worker) isResting() bool { return w.pausing.stage >= pause.Draining }

func (w *Worker) isFrozen() bool { return w.pausing.stage >= pause.Stopping }

// followOrder passes a new order on to the tasks.
func (w *Worker) followOrder() {
	p, o := &w.pausing, w.env.Pauses.Order()
	stopsLoops := o.IsNow && (p.stopsLoops || o == p.order && time.Since(p.since) >= loopFor)
	if o == p.order && stopsLoops == p.stopsLoops {
		return
	}
	w.reopenBackfilled(o)
	if o.Stage >= pause.Stopping && w.state == processing && w.hasWork() {
		w.commit() // if it fails, the tasks stop at the commit before
	}
	if w.isFrozen() {
		w.setCommitTimer(w.pacer.BeginInterval(time.Now()))
	}
	if o != p.order {
		p.since = time.Now()
	}
	p.order, p.stage, p.stopsLoops = o, o.Stage, stopsLoops
	w.clock.read()
	w.haltTasks()
	if w.isFrozen() {
		w.failures = 0 // no commit is to come
	}
}

func (w *Worker) haltTasks() {
	for _, t := range w.tasks {
		if t.followOrder() {
			w.fetcher.Rewind(t)
		}
	}
}

// followOrder reports whether the inputs must be fetched again.
func (t *Task) followOrder() (mustFetch bool) {
	stop := t.orderedStop()
	moved := t.acked.moved // the end of loopFor gives a blocked task no more time
	if moved.Before(t.Worker().pausing.since) {
		moved = time.Now()
	}
	t.acked = acknowledged{limits: stop.Offsets, processed: t.Current().Processed(), moved: moved}
	mustFetch, _ = t.StopAt(stop) // askSurveys reports the error
	return mustFetch
}

// orderedStop returns what the pauses ask of the task.
func (t *Task) orderedStop() engine.Stop {
	w := t.Worker()
	p := &w.pausing
	s := engine.Stop{AwaitsAll: p.order.AwaitsAll(), Clocks: clocks.Goal{Round: t.round()}}
	// A slow row may come at any time of a wait. The records behind it cannot go on without it.
	s.Levels = p.stage == pause.Draining && (!p.stopsLoops || s.AwaitsAll)
	s.KeepsWaits = p.stage != pause.None
	switch {
	case w.isFrozen():
		s.Stage = engine.Frozen
	case w.isResting() || w.isCatchingUp || w.isAdvancing():
		s.Stage = engine.Resting
	}
	if w.isResting() {
		s.Clocks.AtLeast, s.Flushes = p.order.Goals(t.taskID.Partition)
	}
	if p.stage == pause.None {
		return s
	}
	s.Until = p.order.Until()
	for i, in := range t.sub.Inputs {
		isSource := w.env.Graph.IsSource(in)
		s.Offsets = append(s.Offsets, p.order.Limit(t.topic(i), t.taskID.Partition, isSource))
		s.Stopped = append(s.Stopped, p.order.IsNow && (isSource || in.HasUnsorted) || p.stopsLoops && !in.IsInternal())
	}
	return s
}

// acknowledge tells the coordinator of a pause when the tasks have done what they can.
func (w *Worker) acknowledge() {
	if !w.pausing.order.WantsAcks || w.state != processing {
		return
	}
	if w.isResting() {
		if w.hasBusyTask() || w.hasWork() && !w.commit() {
			return
		}
		if w.hasWork() || w.hasBusyTask() { // the commit has failed, or has left steps
			return
		}
	}
	for _, t := range w.tasks {
		isShort := func(i int) bool { return t.acked.limits[i] != engine.NoLimit && t.Inputs().Next(i) < t.acked.limits[i] }
		isOnItsWay := !w.isResting() && slices.ContainsFunc(t.inputs, isShort)
		if isOnItsWay || t.acked.survey == 0 && t.settles() {
			continue
		}
		if err := t.acknowledge(); err != nil {
			w.failed(t, err)
			return
		}
	}
}

// hasBusyTask reports whether a resting task can go on. It looks at all of them each time. The
// patience with each would begin only after that with the one before it otherwise.
func (w *Worker) hasBusyTask() bool {
	now := w.clock.uptime()
	for _, t := range w.tasks {
		t.noteMove(t.WaitsFor(now), now)
	}
	return slices.ContainsFunc(w.tasks, (*Task).isBusy)
}

// noteMove begins the patience with a resting task anew, unless it is blocked.
func (t *Task) noteMove(wait engine.Wait, now int64) {
	p, a := &t.Worker().pausing, &t.acked
	hasTaken := wait.Reason != engine.Outage && t.Current().Processed() != a.processed
	if hasTaken {
		p.tookRecord = time.Now()
	}
	// Giving up on a short MaxIdle would leave its records in the repartition topics.
	isForMaxIdle := wait.Reason == engine.MaxIdle || wait.Reason == engine.Frontier
	endsInTime := wait.Until <= now+input.MostWaitAtRest || p.order.AwaitsAll() && wait.Until != engine.Never
	isAwaited := isForMaxIdle && endsInTime && t.Inputs().TouchesSorted()
	if hasTaken || isAwaited || wait.Reason == engine.Paused {
		a.processed, a.moved = t.Current().Processed(), time.Now()
	}
}

// isBusy reports whether a resting task can go on.
func (t *Task) isBusy() bool {
	w := t.Worker()
	p, reason := &w.pausing, t.WaitsFor(w.clock.uptime()).Reason
	if w.isInRound() { // a batch job needs all results, however long calls or an outage take
		return reason != engine.Paused || t.waitsForSerde()
	}
	stillFor := time.Since(t.acked.moved)
	switch reason {
	case engine.Paused:
		return false
	case engine.NoReason, engine.DueFirst:
		return true
	case engine.Outage:
		return stillFor < blockedAfter
	case engine.Calls:
		return stillFor < blockedAfter || p.order.WantsResults && time.Since(p.since) < callsFor
	case engine.Frontier: // the task upstream may be this worker's, and have yet to commit
		stillFor = min(stillFor, time.Since(p.tookRecord))
	}
	if p.order.AwaitsAll() { // an earlier record may have its wait upstream
		return stillFor < blockedAfter+max(w.env.MaxIdle, 0)
	}
	return stillFor < blockedAfter
}

// settles reports whether a pause waits until a survey moves no clock of the task. One without
// offsets must hold soon, also if surveys fail.
func (t *Task) settles() bool {
	p := &t.Worker().pausing
	hasGivenUp := !t.retryAt.IsZero() && t.round() == nil
	if p.stage != pause.Draining || p.order.IsNow && time.Since(p.since) >= blockedAfter || hasGivenUp {
		return false
	}
	needs, _ := t.Needs(t.Worker().clock.uptime()) // askSurveys reports the error
	return needs.Survey.Exists() || needs.Ends.Exists()
}

// noteSurvey is called when the task has got a whole survey. One that lacks an end may hold a clock
// back, which the next one moves.
func (t *Task) noteSurvey(s *progress.Survey, isNew bool) {
	w := t.Worker()
	t.acked.survey = 0
	if w.pausing.stage == pause.Draining && !isNew && !s.LacksEnds() && !t.HasUncommitted() &&
		t.Wait(w.clock.uptime()).Reason != engine.DueFirst {
		t.acked.survey = s.Digest()
	}
}

func (t *Task) acknowledge() (err error) {
	w, a := t.Worker(), &t.acked
	ack := pause.Ack{Epoch: w.pausing.order.Epoch, Partition: t.taskID.Partition, Next: make(map[string]int64),
		IsBlocked: w.isFrozen() || !t.retryAt.IsZero()}
	for _, i := range t.inputs {
		isResting := w.isResting() && !t.Inputs().IsStopped(i)
		if isResting || w.isFrozen() || a.limits[i] != engine.NoLimit || w.pausing.stopsLoops {
			ack.Next[t.topic(i)] = t.Inputs().Next(i) // the others change all the time
		}
		if !w.isResting() || w.env.Graph.IsSource(t.sub.Inputs[i]) {
			continue
		}
		switch {
		case t.Inputs().KeepsWaiting(i):
			ack.Next[t.topic(i)] = t.Inputs().Position(i)
			if ack.Waiting == nil {
				ack.Waiting = make(map[string]int64)
			}
			ack.Waiting[t.topic(i)] = t.Inputs().HeadPlace(i).Time
			ack.IsBlocked = ack.IsBlocked || w.pausing.stopsLoops && !t.Inputs().Levels() // it is no longer fetched
		case t.Inputs().Buffered(i) > 0:
			ack.IsBlocked = true
		case t.sub.Inputs[i].HasUnsorted: // it is stopped, and yet the pause waits for its end
			ack.Next[t.topic(i)] = t.Inputs().Next(i)
		}
	}
	if w.isResting() {
		ack.Time = t.Clocks().StreamTime()
	}
	if t.settles() {
		ack.Survey = a.survey
	}
	isRepeat := ack.Same(a.last)
	if isRepeat && time.Since(a.at) < time.Second {
		return nil
	}
	if a.last, a.at = ack, time.Now(); isRepeat && w.env.Pauses.Has(t.id(), ack) {
		return nil
	}
	if w.isFrozen() {
		var compared *graph.Graph
		if w.pausing.order.Compares() {
			compared = w.env.Graph
		}
		ack.Between, ack.Outputs = w.env.Graph.Between(), w.env.Graph.OutputsBehind(t.sub.Nodes...)
		ack.Chosen, ack.Sorting = t.Drops().Chosen(), t.sorting()
		ack.Reopens = w.pausing.order.HasBackfill() && !t.Env().KeepsAborted
		if ack.Reopens {
			ack.Build = buildinfo.Stamp()
		}
		if ack.Clocks, err = t.StoreClocks(compared); err != nil {
			return err
		}
	}
	if w.isFrozen() && w.pausing.order.Ending() != nil {
		remains, err := t.Remains()
		if err != nil {
			return err
		}
		ack.Remains = &remains
	}
	w.env.Pauses.Acknowledge(t.id(), ack)
	return nil
}

// sorting returns pause.Ack.Sorting.
func (t *Task) sorting() *pause.Sorting {
	g := t.Worker().env.Graph
	if !slices.ContainsFunc(g.CutByTime(), func(s *graph.Sub) bool { return s.ID == t.sub.ID }) {
		return nil
	}
	s := &pause.Sorting{Place: -1, Sources: make(map[string]uint64)}
	for _, i := range t.inputs {
		switch in := t.sub.Inputs[i]; {
		case in.LeadsPause():
			s.Place = max(s.Place, t.Inputs().Place(i))
		case in.Disorder > 0:
			s.Sources[t.topic(i)], s.Delay = t.Inputs().Rank(i), in.Disorder
			s.Outputs = append(s.Outputs, g.OutputsBeforeSorting(in)...)
		}
	}
	return s
}

// lagInPause returns the lag of an input, which a pause may keep from being fetched.
func (t *Task) lagInPause(i int) int64 {
	if t.Worker().pausing.stage == pause.None {
		return t.Inputs().Lag(i)
	}
	return max(t.Inputs().Lag(i), t.worker.env.Pauses.End(t.topic(i), t.taskID.Partition)-t.Inputs().Next(i))
}
