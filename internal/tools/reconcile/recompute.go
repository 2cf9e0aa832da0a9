package reconcile

import (
	"context"
	"maps"

	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
)

// Recompute compares stores and outputs with what the topology makes of the inputs.
func Recompute(ctx context.Context, c *admin.Client, o Options) (out Result, err error) {
	err = withJob(ctx, c, o, allKeys, func(j *job) (err error) {
		if err = j.readRole(); err == nil {
			err = j.choose()
		}
		var tallies []*tally
		if err == nil && (len(j.targets) > 0 || j.choosesTopics()) {
			tallies, err = j.tally(&out)
		}
		if err != nil {
			return err
		}
		j.addReports(&out, tallies)
		return nil
	})
	return out, err
}

// tally compares all targets, and tells out about the inputs.
func (j *job) tally(out *Result) (tallies []*tally, err error) {
	c, err := j.compare()
	if err != nil {
		return nil, err
	}
	defer func() { c.rows.Discard() }()
	if err := j.noteChosen(c.after); err != nil {
		return nil, err
	}
	if j.addChosen() {
		again, err := j.compare()
		if err != nil {
			return nil, err
		}
		c.rows.Discard()
		c = again
	}
	out.Records, out.Notes = c.records, j.noteGrown(c.view)
	return c.followed()
}

// recomputed returns the hooks that pass the rows of targets to put. It first passes those of the
// savepoint at the start.
func (j *job) recomputed(put func(t *target, partition int32, key, value []byte, at int64) error) (
	h local.Hooks, _ error) {
	stores, topics := make(map[*state.Decl]*target), make(map[string][]*target)
	for _, t := range j.targets {
		if t.store == nil {
			topics[t.log] = append(topics[t.log], t)
			continue
		}
		stores[t.store.Decl] = t
		if err := j.source.ReadSaved(j.Start, t.log, func(partition int32, key, value []byte, at int64) error {
			return put(t, partition, key, value, at)
		}); err != nil {
			return h, err
		}
	}
	h.Row = func(partition int32, d *state.Decl, key, value []byte, at int64) error {
		if t := stores[d]; t != nil {
			return put(t, partition, key, value, at)
		}
		return nil
	}
	h.Output = func(topic string, r engine.Record) error {
		all := topics[topic]
		if all == nil {
			j.written[topic] = true
		}
		for _, t := range all {
			if err := put(t, 0, r.Key, r.Value, r.Time); err != nil {
				return err
			}
		}
		return nil
	}
	return h, nil
}

// comparison has the rows of both sides. Its user discards them.
type comparison struct {
	*witness
	job    *job
	rows   *ledger
	behind map[*target]bool // unread input would change rows of the period
}

// compare reads the application's rows, and recomputes them.
func (j *job) compare() (_ *comparison, err error) {
	l, err := j.newLedger()
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			l.Discard()
		}
	}()
	keeps := j.keeps()
	v, err := j.look(func(v *view) (err error) {
		for i := 0; i < len(j.targets) && err == nil; i++ {
			err = j.readTarget(v, j.targets[i], func(s side) visitor {
				return func(partition int32, key, value []byte, at int64) error {
					return l.take(j.targets[i], s, partition, key, value, at, keeps)
				}
			})
		}
		return err
	})
	if err == nil {
		err = j.findRanges(v)
	}
	if err != nil {
		return nil, err
	}
	w, behind := v.newWitness(), make(map[*target]bool)
	if w.homes, err = j.newHomes(); err != nil {
		return nil, err
	}
	defer w.homes.keys.Discard()
	hooks, err := j.recomputed(func(t *target, partition int32, key, value []byte, at int64) error {
		if w.isOver {
			id, _ := l.idOf(t, partition, key, at)
			behind[t] = behind[t] || w.hasUnread && j.inPeriod(t.time(id))
			return nil
		}
		return l.take(t, w.side(), partition, key, value, at, keeps)
	})
	if err != nil {
		return nil, err
	}
	if err := j.replay(w, hooks, func(r *recompute.Run) error {
		if err := j.approach(w, r); err != nil {
			return err
		}
		if !j.graph.IsOrdered { // else the run has stopped before some records that the totals count
			w.doubtLosses(lossesOf(r), v.before)
		}
		// Any update between the positions may be the last of a commit, so the rows may have it.
		r.Order.MergesNothing = true
		if err := r.Advance(j.lastGoal(v)); err != nil {
			return err
		}
		r.Order.MergesNothing = false
		// Without Until, the savepoint at the end is where the period ends.
		if err := j.finish(w, r); err != nil || !j.hasPeriod() || j.End != nil && j.Until.IsZero() {
			return err
		}
		w.hasUnread = len(v.waiting.Until) > 0
		return j.readOn(v, r)
	}); err != nil {
		return nil, err
	}
	return &comparison{w, j, l, behind}, w.homes.findSplits(j.ctx)
}

// tallies judges each row.
func (c *comparison) tallies() (all []*tally, err error) {
	for _, t := range c.targets {
		x := c.newTally(t, "recomputed")
		c.doubtCoverage(x, c.behind[t])
		all = append(all, x)
	}
	return all, c.job.walk(c.rows, func(g *group) error {
		c.judge(all[g.target()], g)
		return nil
	})
}

// readOn recomputes the input that the application has not read. Only that shows which rows it
// would change, since operators may shift times, and hold results back.
func (j *job) readOn(v *view, r *recompute.Run) error {
	if !r.Extend(v.Ends) {
		return nil
	}
	goal := local.Goal{Offsets: j.lastGoal(v).Offsets}
	maps.Copy(goal.Offsets, v.Ends)
	return r.Advance(goal)
}
