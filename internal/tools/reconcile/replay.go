package reconcile

import (
	"cmp"
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/instance/correction"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
)

// isAhead reports whether the application's rows may have records that it has not committed.
func (v *view) isAhead() bool { return v.Env.KeepsAborted && v.isRunning }

// findRanges sets what a recomputation reads.
func (j *job) findRanges(v *view) (err error) {
	for _, p := range slices.SortedFunc(maps.Keys(v.before), byName) {
		start, end := j.source.StartOf(p), v.before[p].Next
		if j.Start != nil && !j.inputs[p.Topic].IsInternal() && start > max(0, end) {
			return misuse("the start is later than the end: %s is at offset %d there, and at %d at the end", p, start, end)
		}
	}
	v.Span, err = j.source.Span(v.after, v.isAhead())
	v.Span.Waiting = v.waiting
	return err
}

// lastGoal returns the goal at which all is recomputed that the application's rows can have.
func (j *job) lastGoal(v *view) local.Goal {
	g := j.source.Goal(v.after)
	for p, r := range v.Ranges {
		g.Offsets[p] = r.End
	}
	if v.isAhead() {
		g.Clocks = nil
	}
	return g
}

// replay opens a recomputation that a witness watches, and calls run.
func (j *job) replay(w *witness, h local.Hooks, run func(*recompute.Run) error) error {
	pass := recompute.Pass{Span: w.Span, Order: j.source.Live(), Hooks: w.watch(h), Fetched: w.fetched}
	if err := j.watchReach(w.view, &pass); err != nil {
		return err
	}
	return j.source.Replay(pass, run)
}

// approach takes a recomputation to the first position.
func (j *job) approach(w *witness, r *recompute.Run) error {
	err := r.ApproachWithin(w.before, w.passed, w.inFlight, j.catalog)
	w.isBetween = true
	return err
}

// watchReach lets a view know what a pass can still recompute.
func (j *job) watchReach(v *view, pass *recompute.Pass) error {
	if !j.is(withLog) { // two versions have the same past, so the times of its limits are of no use
		inputs := j.source.FindInputs(v.Span)
		inputs.Watch(pass)
		v.missingOf = inputs.MissingOf
		return nil
	}
	reach, err := j.source.Reach(v.after, v.Span, j.catalog)
	if err != nil {
		return err
	}
	reach.Watch(pass)
	v.limitsOf = func(of ...*graph.Node) recompute.Limits { return v.withUnread(reach.Of(of...)) }
	v.missingOf, v.seeRow = reach.MissingOf, pass.Hooks.Row
	return nil
}

// finish gathers the facts at the end of a recomputation, and lets the witness conclude.
func (j *job) finish(w *witness, r *recompute.Run) (err error) {
	w.lost = lossesOf(r)
	w.tasks, err = tasksOf(r.Replay, j.byTask(w.after))
	if err == nil && j.is(withLog) {
		err = cmp.Or(j.readJournal(w.view), j.readLetters(w))
	}
	if err == nil {
		w.conclude()
	}
	return err
}

func (j *job) readJournal(v *view) (err error) {
	v.journal, err = correction.Journal(j.ctx, j.c.Cluster)
	return err
}

func tasksOf(r *local.Replay, committed map[string][]meta.Meta) (all []taskFacts, _ error) {
	for t := range r.Tasks {
		agenda, err := engine.Inspect(t.Task, clocks.View.Agenda)
		if err != nil {
			return nil, err
		}
		x := taskFacts{sub: t.Sub, partition: t.Partition, agenda: agenda,
			newest: t.Clocks().StreamTime(), reached: t.Clocks().StreamTime()}
		for _, i := range t.Started { // the goal may keep the stream time behind the records
			x.newest = max(x.newest, t.Inputs().PartitionTime(i))
			x.inputs = append(x.inputs, inputFacts{t.Sub.Inputs[i], t.Inputs().PartitionTime(i)})
		}
		for _, at := range t.Clocks().View().ClocksIn(committed[t.ID]) { // a hold may keep it behind these clocks
			x.reached = max(x.reached, at)
		}
		all = append(all, x)
	}
	return all, nil
}

func lossesOf(r *recompute.Run) (all []taskLosses) {
	for t := range r.Tasks {
		all = append(all, taskLosses{t.ID, t.Sub, t.Losses(), t.Remarks()})
	}
	return all
}
