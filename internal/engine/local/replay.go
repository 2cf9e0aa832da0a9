package local

import (
	"container/heap"
	"context"
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/order"
	"github.com/kolkstreams/kolk/internal/state"
)

// Replay runs a topology over ranges of its inputs, from nothing or from a savepoint. State that
// exceeds its memory goes to disk. Timers of the wall clock never fire. A user's topic that the
// topology writes and reads is read from the log, because other producers may write it too.
type Replay struct {
	Config
	group    Group
	tasks    []*running
	backends []state.Backend
	queues   map[string][]*queue // of repartition topics, by partition
	outbox   outbox
	ready    []*running // a stack, so that downstream tasks go first and queues stay short
	heads    byHead
	goal     Goal
	reached  order.Place // see reach

	callEnded chan struct{} // nil if calls block

	steps, commits, committedAt int64
	hasBegun, isPreparing       bool
	isCutShort                  bool // see Goal.Before
	isEnding                    bool // all sources are read up to the goal
}

// Goal says how far a Replay goes.
type Goal struct {
	Offsets map[Partition]int64
	// Times has the event time of each partition at its offset. Only FreesNewClocks needs it.
	Times map[Partition]int64
	// Clocks has, by task, committed offsets whose clocks the replay comes to, and does not pass by a
	// watermark. So the end of a range closes the windows that the application has closed, and no
	// other.
	Clocks map[string][]meta.Meta
	// Before, unless it is nil, is the time of the first place that only a later goal has. An ordered
	// replay leaves the records from there on to that goal, and with them the Clocks.
	Before *int64
	// Passed, unless it is nil, is like Clocks, but from after the records that were then in
	// repartition topics have been processed. With Before, clocks follow these records up to it.
	Passed map[string][]meta.Meta
}

// How many steps lie between two looks at memory and context, and between two commits.
const checkEvery, commitEvery = 256, 100_000

// Advance processes the records up to a goal, and commits.
func (r *Replay) Advance(to Goal) error {
	r.goal, r.isCutShort = to, false
	if err := r.pursue(false); err != nil {
		return err
	}
	if err := r.read(); err != nil {
		return err
	}
	if err := r.readRest(); err != nil {
		return err
	}
	if err := r.settle(); err != nil || r.isCutShort {
		return err
	}
	if err := r.pursue(true); err != nil {
		return err
	}
	if err := r.settleRest(); err != nil || r.isCutShort {
		return err
	}
	return r.checkWaiting()
}

// pursue gives the tasks the clocks of the goal: only as bounds, or at the end also to be reached.
func (r *Replay) pursue(isEnding bool) error {
	r.isEnding = isEnding
	backlogs := make(map[*graph.Sub]int64) // all tasks of a sub-topology have the same
	for _, t := range r.tasks {
		var goal clocks.Goal
		if committed, ok := r.goal.Clocks[t.ID]; ok {
			goal.AtMost = t.Clocks().View().ClocksIn(committed)
		}
		if isEnding {
			goal.AtLeast = maps.Clone(goal.AtMost) // raiseCaps changes the other
		}
		if r.Order.FreesNewClocks {
			if _, isKnown := backlogs[t.Sub]; !isKnown {
				backlogs[t.Sub] = r.backlogTime(t.Sub)
			}
			freeNewClocks(goal, backlogs[t.Sub])
		}
		t.caps.passed = nil
		if committed, ok := r.goal.Passed[t.ID]; ok {
			t.caps.passed = t.Clocks().View().ClocksIn(committed)
		}
		if err := t.setCaps(goal); err != nil {
			return err
		}
	}
	return nil
}

// limit implements Group.Limit.
func (r *Replay) limit(p Partition) int64 {
	if r.queues[p.Topic] != nil || !r.isEnding {
		return engine.NoLimit
	}
	return r.goal.Offsets[p]
}

// read processes the sources in the order of event time.
func (r *Replay) read() error {
	for _, t := range r.tasks {
		for _, q := range t.sources {
			q.limit = r.goal.Offsets[q.Partition]
		}
	}
	if err := r.begin(); err != nil {
		return err
	}
	// Before begin, the topics of a savepoint would look drained, and their records would become late.
	if err := r.surveyTimers(); err != nil {
		return err
	}
	r.heads.reset(r.tasks)
	awaited := r.findAwaited()
	for len(r.heads) > 0 {
		t := r.heads[0]
		q, err := t.nextInLog()
		if err != nil {
			return err
		}
		if q == nil {
			heap.Pop(&r.heads)
		} else if heap.Fix(&r.heads, 0); r.heads[0] == t {
			r.isCutShort = r.goal.Before != nil && r.isOrdered() && t.place.Time >= *r.goal.Before
			if r.isCutShort {
				break
			}
			// Rows wake other tasks, which may take the record of q. So look again whose turn it is.
			before := r.steps
			err = r.takeRows(awaited, q)
			if err == nil && r.steps == before {
				err = r.take(q)
			}
			if err != nil {
				return err
			}
		}
	}
	return r.finish()
}

// begin does what was under way at the savepoint.
func (r *Replay) begin() error {
	if r.hasBegun || r.Saved == nil {
		return nil
	}
	r.hasBegun = true
	if err := r.loadSorted(); err != nil {
		return err
	}
	for _, t := range slices.Backward(r.tasks) { // a topic's old records come before its new ones
		r.wake(t)
		if t.Partition > 0 {
			continue
		}
		for _, in := range t.Sub.Inputs {
			if err := r.sendUnsorted(in); err != nil {
				return err
			}
		}
	}
	return r.finish()
}

// take processes the next record of a source, or one that has waited in a repartition topic.
func (r *Replay) take(q *queue) error {
	t := q.task
	place := t.Inputs().HeadPlace(q.input)
	r.reach(place)
	if t.Sub.Inputs[q.input].Repartition {
		r.wake(t)
		r.heads.visitUpTo(0, &r.reached, r.wake) // other results of the same source record
		return r.drain()
	}
	behind := t.Inputs().PartitionTime(q.input) - t.head
	// Input that is all out of order must not cause a commit for each record.
	mayBeLate := r.Order.Disorder > 0 && behind >= r.Order.Disorder && r.commits < 1000+r.steps/1000
	if mayBeLate || r.steps-r.committedAt >= commitEvery {
		if _, err := r.commit(); err != nil {
			return err
		}
	}
	if err := r.step(t); err != nil {
		return err
	}
	return r.drain()
}

func (r *Replay) wake(t *running) {
	if !t.isReady {
		t.isReady, r.ready = true, append(r.ready, t)
	}
}

// drain runs the tasks that are ready, until they need a record of their sources.
func (r *Replay) drain() error {
	if r.isOrdered() {
		return r.drainInOrder()
	}
	for len(r.ready) > 0 {
		t := r.ready[len(r.ready)-1]
		hasWork, err := t.hasWork()
		if hasWork {
			err = r.step(t)
		} else {
			t.isReady, r.ready = false, r.ready[:len(r.ready)-1]
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// finish leaves nothing on its way.
func (r *Replay) finish() (err error) {
	for hasCalls := true; err == nil && hasCalls; {
		for err == nil && len(r.ready)+len(r.outbox.list) > 0 {
			err = r.flush()
		}
		if err == nil {
			hasCalls, err = r.awaitResults()
		}
	}
	return err
}

func (r *Replay) step(t *running) error {
	if !t.Clocks().Unfinished() {
		head := t.head // take goes by it
		if _, err := t.next(); err != nil {
			return err
		}
		t.head, t.last = head, Origin{}
	}
	if err := r.runOne(t); err != nil {
		return err
	}
	return r.stepped(t)
}

func (r *Replay) stepped(t *running) error {
	if r.Step != nil || r.Order.MergesNothing {
		if err := r.prepare(t); err != nil {
			return err
		}
	}
	if r.Order.MergesNothing {
		if err := t.Flush(t.write); err != nil {
			return err
		}
	}
	if r.Step != nil {
		if t.last == (Origin{}) {
			t.lastRec = engine.Rec{Time: max(t.Clocks().StreamTime(), 0), Input: -1}
		}
		if err := r.Step(&t.Task, &t.lastRec, t.last); err != nil {
			return err
		}
	}
	if r.steps++; r.steps%checkEvery == 0 || t.Clocks().Unfinished() {
		if err := r.makeRoom(); err != nil {
			return err
		}
	}
	r.wake(t)
	return r.post()
}

func (r *Replay) prepare(t *running) error {
	r.isPreparing = true
	defer func() { r.isPreparing = false }()
	return t.Prepare()
}

// makeRoom commits if the dirty entries take too much memory.
func (r *Replay) makeRoom() error {
	var all int64
	for _, t := range r.tasks {
		dirty, _, _ := t.Stores().UnwrittenBytes()
		all += dirty
	}
	if all > r.Memory/32 {
		return r.commitTasks()
	}
	return context.Cause(r.Env.Context)
}

// commitTasks commits each task. Rows go to disk only when memory is short.
func (r *Replay) commitTasks() error {
	var held int64
	for _, t := range r.tasks {
		err := r.prepare(t)
		if err == nil && t.HasUncommitted() {
			err = r.group.Commit(&t.Task, t.write, true)
		}
		if err != nil {
			return err
		}
		_, _, n := t.Stores().UnwrittenBytes()
		held += n
	}
	if b := r.Env.Budget; b.Over() > 0 && held > b.Limit()/2 {
		for _, t := range r.tasks {
			if err := t.Replica.Checkpoint(); err != nil {
				return err
			}
		}
	}
	return context.Cause(r.Env.Context)
}

func (t *running) write(d *state.Decl, key, value []byte, at int64) error {
	if t.replay.Row == nil {
		return nil
	}
	return t.replay.Row(t.Partition, d, key, value, at)
}

// commit commits all tasks and moves their watermarks. It reports whether there was work.
func (r *Replay) commit() (didWork bool, err error) {
	before := r.steps
	for again := true; again; again = len(r.outbox.list) > 0 {
		if err := r.finish(); err != nil {
			return false, err
		}
		if err := r.commitTasks(); err != nil {
			return false, err
		}
	}
	r.commits, r.committedAt = r.commits+1, r.steps
	var all []*Task
	for t := range r.Tasks {
		all = append(all, t)
	}
	if didWork, _, err = r.group.Survey(r.Graph, all...); err != nil {
		return false, err
	}
	for _, t := range r.tasks {
		if t.Wait(t.Env().Wall()).Reason == engine.DueFirst {
			r.wake(t)
		}
	}
	err = r.finish()
	return didWork || r.steps > before, err
}

// settle commits until no clock moves.
func (r *Replay) settle() error {
	for {
		if didWork, err := r.commit(); err != nil || !didWork {
			return err
		}
	}
}

func (r *Replay) end(p Partition) int64 {
	if all := r.queues[p.Topic]; all != nil {
		return all[p.Number].task.Inputs().Position(all[p.Number].input)
	}
	return r.Ranges[p].End
}

// Tasks visits all tasks.
func (r *Replay) Tasks(visit func(*Task) bool) {
	for _, t := range r.tasks {
		if !visit(&t.Task) {
			return
		}
	}
}
