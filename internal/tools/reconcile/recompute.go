package reconcile

import (
	"context"
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/diff"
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
	c, err := j.compare(j.live())
	if err == nil {
		err = j.noteChosen(c.after)
	}
	if err == nil && j.addChosen() {
		c.rows.Discard()
		c, err = j.compare(j.live())
	}
	if err == nil {
		tallies, err = c.confirmed()
		c.rows.Discard()
	}
	if err != nil {
		return nil, err
	}
	// Any possible order that gives the application's rows shows them to be right.
	isOpen := func(t *tally) bool {
		return t.Unknown > 0 && t.Verdict() == diff.CannotTell && j.hasOpenOrder(t.target) && !c.isInOrder(t.target)
	}
	orders := []local.Order{j.backlog()}
	if slices.ContainsFunc(tallies, func(t *tally) bool { return isOpen(t) && t.upstream.has(j.followsOthers) }) {
		orders = append(orders, j.eager())
	}
	for i := 0; i < len(orders) && slices.ContainsFunc(tallies, isOpen); i++ {
		other, err := j.compare(orders[i])
		if err != nil {
			return nil, err
		}
		others, err := other.tallies(nil)
		if other.rows.Discard(); err != nil {
			return nil, err
		}
		for n, t := range tallies {
			if isOpen(t) && others[n].Verdict() == diff.Equal && (others[n].Equal > t.Equal || others[n].moved == 0) {
				tallies[n] = others[n]
			}
		}
	}
	out.Records, out.Notes = c.records, j.noteGrown(c.view)
	return tallies, j.retryWithRows(tallies, func(t *tally) bool { return isOpen(t) && c.mayHaveHadRows(t.target) })
}

// retryWithRows replaces some tallies with those of a recomputation that has the tables first, if
// that fits the application's totals. An order that the totals rule out is no excuse.
func (j *job) retryWithRows(tallies []*tally, isRuledOut func(*tally) bool) error {
	if !slices.ContainsFunc(tallies, isRuledOut) {
		return nil
	}
	j.hadTablesFirst = true
	c, err := j.compare(j.live())
	if err != nil {
		return err
	}
	defer c.rows.Discard()
	others, err := c.confirmed()
	for n, other := range others {
		if isRuledOut(tallies[n]) && !c.mayHaveHadRows(other.target) {
			tallies[n] = other
		}
	}
	return err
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
	order  local.Order
	rows   *ledger
	behind map[*target]bool // unread input would change rows of the period
}

// compare reads the application's rows, and recomputes them in one order.
func (j *job) compare(o local.Order) (_ *comparison, err error) {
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
	from, w, behind := want, v.newWitness(), make(map[*target]bool)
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
		return l.take(t, from, partition, key, value, at, keeps)
	})
	if err != nil {
		return nil, err
	}
	if err := j.replay(v, o, w.watch(hooks), w, func(r *recompute.Run) error {
		if err := r.ApproachWithin(v.before, v.passed, j.catalog); err != nil {
			return err
		}
		w.doubtLosses(lossesOf(r), v.before)
		// Any update between the positions may be the last of a commit, so the rows may have it.
		from, r.Order.MergesNothing = later, slices.ContainsFunc(j.Nodes, isOnCommit)
		if err := r.Advance(j.lastGoal(v)); err != nil {
			return err
		}
		r.Order.MergesNothing = o.MergesNothing
		// Without Until, the savepoint at the end is where the period ends.
		if err := j.finish(w, r); err != nil || !j.hasPeriod() || j.End != nil && j.Until.IsZero() {
			return err
		}
		w.hasUnread = len(v.waiting.Until) > 0
		return j.readOn(v, r)
	}); err != nil {
		return nil, err
	}
	return &comparison{w, j, o, l, behind}, w.homes.findSplits(j.ctx)
}

// tallies judges each row. It takes the stability from before, unless that is nil.
func (c *comparison) tallies(before []*tally) (all []*tally, err error) {
	for n, t := range c.targets {
		x := c.newTally(t, "recomputed")
		if before != nil {
			x.stability = before[n].stability
		}
		c.doubtCoverage(x, c.behind[t])
		all = append(all, x)
	}
	err = c.job.walk(c.rows, func(g *group) error {
		c.judge(all[g.target()], g)
		return nil
	})
	for _, t := range all {
		if t.isUnstable {
			t.Distrust(unstable.say())
		}
	}
	return all, err
}

// confirmed is tallies without the differences that depend on the order.
func (c *comparison) confirmed() ([]*tally, error) {
	all, err := c.followed()
	open := slices.DeleteFunc(slices.Clone(all), func(t *tally) bool { return !t.hasSuspects })
	if err != nil || len(open) == 0 {
		return all, err
	}
	if err := c.job.findUnstable(c.view, open); err != nil {
		return nil, err
	}
	return c.tallies(all)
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
