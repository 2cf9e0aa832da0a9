package reconcile

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/diff"
)

// Recompute compares stores and outputs with what the topology makes of the inputs.
func Recompute(ctx context.Context, c *admin.Client, o Options) (out Result, err error) {
	err = withJob(ctx, c, o, func(j *job) (err error) {
		if out.LeftOut, err = j.choose(); err != nil || len(j.targets) == 0 {
			return err
		}
		w, tallies, err := j.compare(j.live())
		if err != nil {
			return err
		}
		if err := j.confirm(w.v, tallies); err != nil {
			return err
		}
		// Any possible order that gives the application's rows shows them to be right.
		var second []*tally
		if slices.ContainsFunc(tallies, func(t *tally) bool {
			return t.Unknown > 0 && t.Verdict() == diff.CannotTell && j.isRacy(t.upstream)
		}) {
			if _, second, err = j.compare(j.backlog()); err != nil {
				return err
			}
		}
		for i, t := range tallies {
			if second != nil && t.Verdict() == diff.CannotTell && second[i].Verdict() == diff.Equal &&
				second[i].Equal > t.Equal {
				t = second[i]
			}
			if t.isEmpty() && t.ignored[moved] == 0 && len(j.Stores)+len(j.Topics) == 0 {
				out.LeftOut = append(out.LeftOut, t.name+": it has no rows to compare")
				continue
			}
			j.addHints(t)
			out.Reports = append(out.Reports, t.report())
		}
		for _, n := range w.read {
			out.Records += n
		}
		return nil
	})
	return out, err
}

// addHints names the causes of wrong results that leave no trace in the log.
func (j *job) addHints(t *tally) {
	if t.Verdict() != diff.Different {
		return
	}
	if j.Env.KeepsAborted {
		t.Notes = append(t.Notes, "under at-least-once, a crash makes records count twice")
	}
	if j.isRacy(t.upstream) && (t.hasTimes() || t.upstream.has(joinsTable)) {
		t.Notes = append(t.Notes, "if a producer was slow, the application has dropped records as late, "+
			"or for want of a row: see its dropped records")
	}
}

// recomputed returns the hooks that pass the rows of targets to put. It first passes those of the
// savepoint at the start.
func (j *job) recomputed(put func(t *target, partition int32, key, value []byte, at int64) error) (
	h local.Hooks, _ error) {
	stores, topics := make(map[*state.Decl]*target), make(map[string]*target)
	for _, t := range j.targets {
		if t.store == nil {
			topics[t.log] = t
			continue
		}
		stores[t.store.Decl] = t
		if err := j.readSaved(j.Start, t.log, func(partition int32, key, value []byte, at int64) error {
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
		if t := topics[topic]; t != nil {
			return put(t, 0, r.Key, r.Value, r.Time)
		}
		return nil
	}
	return h, nil
}

// compare reads the application's rows, recomputes them in one order, and judges each.
func (j *job) compare(o local.Order) (w *witness, tallies []*tally, err error) {
	l, err := j.newLedger()
	if err != nil {
		return nil, nil, err
	}
	defer l.Discard()
	from, hasPeriod := got, !j.Since.IsZero() || !j.Until.IsZero()
	put := func(t *target, partition int32, key, value []byte, at int64) error {
		if id := l.idOf(t, key, at); !hasPeriod || j.inPeriod(t.time(id)) {
			return l.put(t, from, id, uint64(partition), value)
		}
		return nil
	}
	v, err := j.look(func(v *view) error {
		for _, t := range j.targets {
			if err := j.readTarget(v, t, func(partition int32, key, value []byte, at int64) error {
				return put(t, partition, key, value, at)
			}); err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil {
		err = j.findRanges(v)
	}
	if err != nil {
		return nil, nil, err
	}
	from, w = want, j.newWitness(v)
	hooks, err := j.recomputed(put)
	if err != nil {
		return nil, nil, err
	}
	if err := j.replay(v, o, w.watch(hooks), w, func(r *local.Replay) error {
		if err := r.Advance(j.goal(v.before)); err != nil {
			return err
		}
		from = later
		if err := r.Advance(j.lastGoal(v)); err != nil {
			return err
		}
		return w.finish(r)
	}); err != nil {
		return nil, nil, err
	}
	for _, t := range j.targets {
		tallies = append(tallies, j.newTally(v, t, "recomputed"))
	}
	return w, tallies, l.groups(j.ctx, func(g *group) error {
		j.judge(v, tallies[g.target()], g)
		return nil
	})
}

// Why rows are left out.
const (
	moved   = "the application changed them meanwhile; to compare them too, pause it, or give --end a savepoint"
	expired = "their windows have expired"
)

const scattered = "keys are in several partitions of the topic, so their last record is not known"

func (j *job) judge(v *view, t *tally, g *group) {
	if g.places[later] > 0 {
		t.ignored[moved]++
		return
	}
	equal, rest := g.match(t.store != nil, t.same)
	if len(rest) == 0 && (equal < 2 || !j.hasOnePlace(t.target)) {
		t.Equal += equal
		return
	}
	row := t.row(g.id())
	if len(rest) == 0 { // the recomputation has repeated a producer's mistake
		a, b := g.cells[got][0], g.cells[got][1]
		row.Partition, row.Got = new(int32(a.place)), t.json(a.value)
		row.Note = fmt.Sprintf("partition %d has this key too, with %s: the input has it in both", b.place, t.json(b.value))
		t.count(row, "")
		return
	}
	t.Equal += equal
	for _, p := range rest {
		row.Want, row.Got = t.json(p.want.value), t.json(p.got.value)
		if t.store != nil {
			row.Partition = new(int32(max(p.want.place, p.got.place)))
		}
		excuse := t.excuse(row)
		switch {
		case (row.Got == nil || row.Want == nil && j.Start != nil) && j.hasExpired(v, t.target, row):
			t.ignored[expired]++
			continue
		case row.Want == nil && j.mayBeMerged(v, t.target, row):
			t.ignored[moved]++
			continue
		case row.Got == nil && v.incomplete[t.target] != "":
			excuse = v.incomplete[t.target]
		case t.store == nil && !t.hasEvents && g.places[got] > 1:
			excuse = scattered
		case t.store != nil && (len(rest) > 1 || equal > 0):
			row.Note = "the key is in another partition too, or instead"
		case equal > 0 && row.Want == nil:
			row.Note = "another record has the same key and time"
		}
		if t.count(row, excuse); excuse == "" {
			t.suspect(g)
		}
	}
}

// hasOnePlace reports whether each key of a target belongs into one partition.
func (j *job) hasOnePlace(t *target) bool {
	return t.store != nil && t.store.Decl.KeyPartitioner != nil && !t.upstream.has(func(n *graph.Node) bool {
		return n.IsProcessor || j.Input[n] != nil && j.Input[n].HasPartitioner
	})
}

// clocks returns the earliest and the latest stream time of a store's operator in the tasks that
// have had records; -1 if none has. partition, unless it is nil, chooses one task.
func (at position) clocks(d *state.Decl, partition *int32) (earliest, latest int64) {
	earliest, latest = math.MaxInt64, -1
	name := meta.NameHash(d.Full())
	for p, c := range at {
		if now := c.Meta.StoreTime(name); now >= 0 && (partition == nil || p.Number == *partition) {
			earliest, latest = min(earliest, now), max(latest, now)
		}
	}
	return min(earliest, latest), latest
}

// hasExpired reports whether the changelog may have dropped a window.
func (j *job) hasExpired(v *view, t *target, row diff.Row) bool {
	if t.store == nil || !t.hasWindows() {
		return false
	}
	d := t.store.Decl
	_, latest := v.after.clocks(d, row.Partition)
	return d.Layout.Form.ExpiresBy(row.Start.UnixMilli(), row.End.UnixMilli()) <= latest-d.Retention
}

// hasMoved reports whether the application may have taken records while it was read.
func (j *job) hasMoved(v *view) bool {
	for p, c := range v.before {
		if !j.inputs[p.Topic].IsInternal() && (c.Next != v.after[p].Next || v.ranges[p].End > max(c.Next, 0)) {
			return true
		}
	}
	return false
}

// mayBeMerged reports whether a row may be a session that exists for a moment, and only in some
// orders of the records that were on their way.
func (j *job) mayBeMerged(v *view, t *target, row diff.Row) bool {
	return !t.hasEvents && j.hasMoved(v) && t.upstream.has(func(n *graph.Node) bool {
		d := j.StoreOf(n)
		earliest, _ := v.before.clocks(d, nil)
		return d.Layout.Form == state.BySession && row.End.UnixMilli() >= earliest-n.Grace
	})
}
