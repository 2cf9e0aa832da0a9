package reconcile

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/tools/diff"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
)

// Leeway says in which results two versions of an application may differ although their builds are
// equal. It has the doubts that a recomputation has, without those about the past, which both
// share.
type Leeway struct {
	tallies map[string]*tally // by topic
	isLoose map[string]bool   // see MaySkipUpdates
	unknown string            // why nothing is known
}

// Cut has the offsets of two versions at the moment of their comparison.
type Cut struct {
	Own, Theirs *cluster.Offsets
	Rival       string // the application of Theirs
}

// FindLeeway recomputes some outputs of the version c, if timing can have a say in them.
func FindLeeway(ctx context.Context, c *admin.Client, at Cut, o Options, topics []string) (*Leeway, error) {
	l := &Leeway{tallies: make(map[string]*tally), isLoose: make(map[string]bool)}
	err := withJob(ctx, c, o, withVersion, func(j *job) (err error) {
		j.source.Describe(topics...)
		for _, name := range topics {
			t := j.topicTarget(name)
			if slices.Contains(j.letterTopics(), name) { // any node may send a letter
				t.Shape, t.isByTime, t.upstream = Shape{HasEvents: true}, false, j.upstream(j.Nodes...)
			}
			t.number, j.targets = uint16(len(j.targets)), append(j.targets, t)
		}
		v := j.newView()
		if v.after, err = j.source.PositionAt(at.Own.At); err != nil {
			return err
		}
		theirs := j.positionOfRival(at)
		v.before, v.rival = v.after, theirs
		if err := j.doubtTiming(v, theirs); err != nil {
			return err
		}
		v.doubtIdleClocks(v.after)
		v.doubtIdleClocks(theirs)
		v.doubtCopies()
		for _, t := range j.targets {
			l.tallies[t.log] = v.newTally(t, "")
			isRacy := j.hasOpenOrder(t) && (t.isAsked || !v.isDecided(t.upstream))
			l.isLoose[t.log] = isRacy || t.upstream.has(isOnCommit) || j.Env.KeepsAborted ||
				slices.ContainsFunc(v.thinned, func(n *graph.Node) bool { return t.upstream[n] })
		}
		return nil
	})
	if err != nil && ctx.Err() == nil { // the differences are worth showing all the same
		l.unknown, err = unknownTiming.say(err), nil
	}
	return l, err
}

// hasOpenOrder reports whether the order of the partitions may change the rows of a target. The
// last event of a key may come from any task.
func (f *facts) hasOpenOrder(t *target) bool {
	return t.isAsked || f.isRacy(t.upstream) || t.upstream.has(f.followsOthers)
}

// doubtTiming adds the doubts of the operators, and reads the input if they depend on it.
func (j *job) doubtTiming(v *view, rival recompute.Position) error {
	thinned := slices.DeleteFunc(slices.Clone(j.Nodes), func(n *graph.Node) bool {
		return !j.mayBeThinned(j.Input[n]) || !slices.ContainsFunc(j.targets, func(t *target) bool { return t.upstream[n] })
	})
	isTimed := func(n *graph.Node) bool {
		return n.IsProcessor || joinsTable(n) || isOnCommit(n) ||
			slices.Contains(thinned, n) && len(j.mindCompaction(j.Input[n])) > 0
	}
	isOpen := func(t *target) bool { return j.hasOpenOrder(t) || t.upstream.has(isTimed) }
	if slices.ContainsFunc(j.targets, isOpen) || hasDroppedAhead(v.after) || hasDroppedAhead(rival) {
		return j.witnessAll(v, rival)
	}
	// The input only says whether single updates count. The rows can be judged without it.
	if len(thinned) > 0 {
		err := j.witnessAll(v, rival)
		if err == nil {
			return nil
		}
		j.c.Log.Warn("it is not known whether compaction has removed input, so single updates do not count", "error", err)
	}
	v.thinned = thinned
	v.findOrdered(nil)
	v.doubtOperators()
	return context.Cause(j.ctx)
}

// witnessAll adds the doubts that the input gives rise to.
func (j *job) witnessAll(v *view, rival recompute.Position) error {
	if err := j.findRanges(v); err != nil {
		return err
	}
	if err := j.Admit(v.Size()); err != nil {
		return err
	}
	w := v.newWitness()
	return j.replay(w, local.Hooks{}, func(r *recompute.Run) error {
		if err := r.Advance(j.lastGoal(v)); err != nil {
			return err
		}
		w.doubtLosses(lossesOf(r), rival)
		return j.finish(w, r)
	})
}

// positionOfRival returns the offsets of the other version, under the names of this one's inputs.
func (f *facts) positionOfRival(cut Cut) recompute.Position {
	at := make(recompute.Position)
	for topic := range f.inputs {
		name := topic
		if rest, isOwn := strings.CutPrefix(name, f.Env.App+"-"); isOwn {
			name = cut.Rival + "-" + rest
		}
		for n := range f.counts[topic] {
			c := cut.Theirs.At(name, n)
			if !c.Known {
				c = cut.Theirs.At(graph.RealTopic(f.Env.App, topic), n)
			}
			at[local.Partition{Topic: topic, Number: n}] = c
		}
	}
	return at
}

// doubtIdleClocks finds the clocks of one version that have moved without a record.
func (v *view) doubtIdleClocks(at recompute.Position) {
	for _, p := range slices.SortedFunc(maps.Keys(at), byName) {
		if c := at[p]; c.Meta.IdleTime() >= 0 {
			v.doubtNudges(v.Sub[v.inputs[p.Topic].Node], &c.Meta)
		}
	}
}

// mayBeThinned reports whether only the old version may have read all records of an input, which
// may be nil.
func (f *facts) mayBeThinned(in *graph.Input) bool {
	return in != nil && !in.IsInternal() && f.Copied.IsZero() && f.compacted[in.Name]
}

// mindCompaction returns the nodes whose results differ if an input is thinned. The rows of its
// table end equal in both versions.
func (f *facts) mindCompaction(in *graph.Input) []*graph.Node {
	needs := f.Histories(in.Node)
	return filter(f.Downstream(nil, in.Node), func(n *graph.Node) bool {
		getsFewerEvents := slices.Contains(n.Parents, in.Node) && !n.ReplacesRows
		return getsFewerEvents || needs[n] > graph.LastRecord
	})
}

// doubtCopies is for the topics that the topology writes and reads again. Each version has its own
// copy, and the recomputation reads only one.
func (v *view) doubtCopies() {
	for _, n := range v.Nodes {
		in := v.Input[n]
		if in == nil || in.IsInternal() || len(v.withLinks.Before[n]) == 0 {
			continue
		}
		name, before := graph.RealTopic(v.Env.App, in.Name), make(nodes)
		for _, m := range v.withLinks.Upstream(nil, v.withLinks.Before[n]...) {
			before[m] = true
		}
		if v.isRacy(before) || before.has(v.followsOthers) || before.has(isOnCommit) ||
			slices.ContainsFunc(v.doubts, func(d *doubt) bool { return before[d.node] }) {
			v.raise(copyByTiming, n, name)
			continue
		}
		hasWriters := before.has(func(m *graph.Node) bool {
			return v.Input[m] != nil && v.counts[v.Input[m].Full(v.Env.App)] > 1
		})
		for _, m := range v.withStores.Downstream(nil, n) {
			if hasWriters && m.Order != graph.AnyOrder {
				v.raise(copyByOrder, m, name, m.Label())
			}
		}
	}
}

// Excuse returns why a row of a topic may differ between equal builds, or nothing. The row is as
// Shape.Plain returns it, with the values.
func (l *Leeway) Excuse(topic string, row diff.Row) string {
	if l.unknown != "" {
		return l.unknown
	}
	return l.tallies[topic].excuse(row)
}

// MaySkipUpdates reports whether one version may send updates of a table that the other does not,
// and both end with the same rows.
func (l *Leeway) MaySkipUpdates(topic string) bool {
	return l.unknown != "" || l.isLoose[topic]
}
