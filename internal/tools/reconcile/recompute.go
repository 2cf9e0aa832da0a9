package reconcile

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/diff"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
)

// Recompute compares stores and outputs with what the topology makes of the inputs.
func Recompute(ctx context.Context, c *admin.Client, o Options) (out Result, err error) {
	err = withJob(ctx, c, o, func(j *job) (err error) {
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
		for _, t := range j.leftOut {
			if t.isGap {
				out.Reports = append(out.Reports, diff.Report{Name: t.name, Want: "recomputed", Got: "application",
					Doubts: []string{"it is left out: " + t.unfit}})
			} else {
				out.LeftOut = append(out.LeftOut, t.name+": "+t.unfit)
			}
		}
		for i, t := range tallies {
			if t.compaction != "" {
				continue
			}
			if i+1 < len(tallies) && tallies[i+1].compaction != "" && tallies[i+1].Verdict() > t.Verdict() {
				t = tallies[i+1]
			}
			if t.isEmpty() && len(j.Stores)+len(j.Topics) == 0 {
				out.LeftOut = append(out.LeftOut, t.name+": it has no rows to compare")
				continue
			}
			j.addHints(t)
			out.Reports = append(out.Reports, t.report())
		}
		return nil
	})
	return out, err
}

// tally compares all targets, and tells out about the inputs.
func (j *job) tally(out *Result) (tallies []*tally, err error) {
	c, err := j.compare(j.source.Live())
	if err == nil {
		err = j.noteChosen(c.v.after)
	}
	if err == nil && j.addChosen() {
		c.rows.Discard()
		c, err = j.compare(j.source.Live())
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
		return t.Unknown > 0 && t.Verdict() == diff.CannotTell && j.hasOpenOrder(t.target) && !c.v.isInOrder(t.target)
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
	out.Records, out.Notes = c.v.records, j.noteGrown(c.v)
	return tallies, nil
}

// addHints names the causes of wrong results that leave no trace in the log.
func (j *job) addHints(t *tally) {
	if t.Verdict() != diff.Different {
		return
	}
	for _, n := range j.Nodes {
		if t.upstream[n] && callsOut(n) {
			t.Notes = append(t.Notes, fmt.Sprintf("%q has asked its service again; if the answers have changed, "+
				"the application may have been right", n.Label()))
		}
	}
	if j.isRacy(t.upstream) && (t.hasTimes() || t.upstream.has(joinsTable)) {
		t.Notes = append(t.Notes, "if a producer was slow, the application may have dropped records as late, "+
			"or for want of a row; its totals do not always show that")
	}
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
	from, w, behind := want, j.newWitness(v), make(map[*target]bool)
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
		if err := r.Approach(v.before, j.catalog); err != nil {
			return err
		}
		w.doubtLosses(r, v.before)
		// Any update between the positions may be the last of a commit, so the rows may have it.
		from, r.Order.MergesNothing = later, slices.ContainsFunc(j.Nodes, isOnCommit)
		if err := r.Advance(j.lastGoal(v)); err != nil {
			return err
		}
		r.Order.MergesNothing = o.MergesNothing
		// Without Until, the savepoint at the end is where the period ends.
		if err := w.finish(r); err != nil || !j.hasPeriod() || j.End != nil && j.Until.IsZero() {
			return err
		}
		return j.readOn(v, r)
	}); err != nil {
		return nil, err
	}
	return &comparison{w, l, behind}, w.homes.findSplits(j.ctx)
}

// tallies judges each row. It takes the stability from before, unless that is nil.
func (c *comparison) tallies(before []*tally) (all []*tally, err error) {
	for n, t := range c.targets {
		x := c.newTally(c.v, t, "recomputed")
		if before != nil {
			x.stability = before[n].stability
		}
		if all = append(all, x); c.behind[t] || t.upstream.has(func(n *graph.Node) bool { return c.unread[n] }) {
			remedy := "let it run"
			if c.End != nil {
				remedy = "give --end a later savepoint"
			}
			x.Doubt("the application has not read all input of the period; %s, or give an earlier --until", remedy)
		}
		if why := c.splitBefore(t); why != "" {
			x.Doubt("%s", why)
		}
	}
	err = c.walk(c.rows, func(g *group) error {
		c.judge(c.v, all[g.target()], g)
		return nil
	})
	for _, t := range all {
		if t.isUnstable {
			t.Distrust(unstable)
		}
	}
	return all, err
}

// confirmed is tallies without the differences that depend on the order.
func (c *comparison) confirmed() ([]*tally, error) {
	all, err := c.tallies(nil)
	open := slices.DeleteFunc(slices.Clone(all), func(t *tally) bool { return !t.hasSuspects })
	if err != nil || len(open) == 0 {
		return all, err
	}
	if err := c.findUnstable(c.v, open); err != nil {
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

const (
	expired   = "they have expired"
	scattered = "keys are in several partitions of the topic, so their last record is not known"
	resent    = "results are repeated, perhaps by `dualrun cutover --resend` or by `resume` of a retired name"
)

func (j *job) judge(v *view, t *tally, g *group) {
	if t.hasVersions() {
		t.history.enter(g)
		defer t.leaveVersion(g)
	}
	if g.places[later] > 0 {
		t.moved++
		return
	}
	if g.isCut {
		t.Doubt("events are left out: those of one key and time do not fit into memory; raise --memory")
		return
	}
	equal, rest := t.match(v, g)
	cells, twin := g.cells[got], -1
	if g.isScattered {
		twin = slices.IndexFunc(cells, func(c cell) bool { return c.partition() != cells[0].partition() })
	}
	if len(rest) == 0 && (twin < 0 || !j.hasOnePlace(t.target)) {
		t.Equal += equal
		return
	}
	row := t.row(g.id())
	if len(rest) == 0 { // the recomputation has repeated a producer's mistake
		a, b := cells[0], cells[twin]
		row.Partition, row.Got = new(a.partition()), t.json(a.value)
		row.Note = fmt.Sprintf("partition %d has this key too, with %s: the input has it in both", b.partition(),
			t.json(b.value))
		t.count(row, "")
		return
	}
	t.Equal += equal
	for _, p := range rest {
		row.Want, row.Got = t.json(p.want.value), t.json(p.got.value)
		if t.store != nil {
			row.Partition = new(max(p.want.partition(), p.got.partition()))
		}
		excuse := t.excuse(row)
		switch {
		case (v.mayBeDeleted(t.target, row) || row.Want == nil && j.Start != nil) && j.hasExpired(v, t.target, row) &&
			(!t.hasVersions() || t.history.mayLack(row)):
			t.ignored[expired]++
			continue
		case row.Want == nil && g.isEarlier && t.HasEvents && !v.after.IsRestored():
			t.ignored[beforeReset]++
			continue
		case row.Want == nil && (g.isEarlier || t.HasSlots && g.hadBeforeReset(p.got.value, t.same)):
			excuse = stale
		case row.Want == nil && t.otherRuns != "":
			excuse = t.otherRuns
		case row.Want == nil && j.mayBeMerged(v, t.target, row):
			t.moved++
			continue
		case row.Got == nil && v.incomplete[t.target] != "":
			excuse = v.incomplete[t.target]
		case t.otherWriters != "" && (row.Want == nil || g.places[got] > 0 && t.isShared && !t.HasEvents):
			excuse = t.otherWriters
		case t.store == nil && !t.HasEvents && g.isScattered:
			excuse = scattered
		case t.HasSlots:
			row.Note = "a value in the slots of the key"
		case t.store != nil && (len(rest) > 1 || equal > 0):
			row.Note = "the key is in another partition too, or instead"
		case equal > 0 && row.Want == nil:
			if row.Note = "another record has the same key and time"; j.Env.KeepsAborted {
				excuse = cmp.Or(excuse, repeated)
			} else if j.wasResent {
				excuse = cmp.Or(excuse, resent)
			}
		case row.Element != nil:
			row.Note = "element " + string(row.Element)
		}
		t.suspect(row, excuse)
	}
}

// hasOnePlace reports whether each key of a target belongs into one partition.
func (j *job) hasOnePlace(t *target) bool {
	return t.store != nil && t.store.Decl.KeyPartitioner != nil && !t.upstream.has(func(n *graph.Node) bool {
		return n.IsProcessor || j.Input[n] != nil && j.Input[n].HasPartitioner
	})
}

// mayBeDeleted reports whether the last record of a row may have left the log unread.
func (v *view) mayBeDeleted(t *target, row diff.Row) bool {
	return row.Got == nil || slices.Contains(v.overtaken, t)
}

// hasExpired reports whether a window or a version is older than the changelog must keep it.
func (j *job) hasExpired(v *view, t *target, row diff.Row) bool {
	if t.store == nil || !t.hasWindows() && !t.isByTime {
		return false
	}
	d := t.store.Decl
	_, latest := v.after.Clocks(d, row.Partition)
	if t.isByTime {
		return row.Start.UnixMilli() <= latest-d.Retention
	}
	return d.Layout.Form.ExpiresBy(row.Start.UnixMilli(), row.End.UnixMilli()) <= latest-d.Retention
}

// hasMoved reports whether some nodes may have taken records while the application was read.
// nil stands for all nodes.
func (j *job) hasMoved(v *view, up nodes) bool {
	for p, c := range v.before {
		in := j.inputs[p.Topic]
		if (up == nil || up[in.Node]) &&
			!in.IsInternal() && (c.Next != v.after[p].Next || v.Ranges[p].End > max(c.Next, 0)) {
			return true
		}
	}
	return false
}

// mayBeMerged reports whether a row may be a session that exists for a moment, and only in some
// orders of the records that were on their way.
func (j *job) mayBeMerged(v *view, t *target, row diff.Row) bool {
	return !t.HasEvents && j.hasMoved(v, nil) && t.upstream.has(func(n *graph.Node) bool {
		d := j.StoreOf(n)
		earliest, _ := v.before.Clocks(d, nil)
		return d.Layout.Form == state.BySession && row.End.UnixMilli() >= earliest-n.Grace
	})
}
