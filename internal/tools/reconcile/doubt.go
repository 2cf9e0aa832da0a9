package reconcile

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/instance/correction"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/diff"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
)

// doubt is a reason why rows at a node and downstream may differ without a fault.
type doubt struct {
	node *graph.Node
	why  string
	// concerns narrows the doubt to some rows, as far as their keys are those of the node.
	concerns func(diff.Row) bool
	// before, unless it is 0, narrows it to rows that depend on input up to this event time.
	before int64
}

type doubts []*doubt

// add returns the doubt with this node and text. A new one concerns all rows.
func (all *doubts) add(n *graph.Node, format string, args ...any) *doubt {
	why := fmt.Sprintf(format, args...)
	if i := slices.IndexFunc(*all, func(d *doubt) bool { return d.node == n && d.why == why }); i >= 0 {
		return (*all)[i]
	}
	*all = append(*all, &doubt{node: n, why: why})
	return (*all)[len(*all)-1]
}

// doubtsOf returns the doubts about a target. concerns is set in each.
func (j *job) doubtsOf(v *view, t *target) (own []doubt) {
	all := func(diff.Row) bool { return true }
	if t.isMixed && (j.hasRacyUpdates(t.upstream) || t.upstream.has(isOnCommit)) { // first, for its remedy
		why := "which updates of a table it gets depends on timing"
		if t.HasEvents && !j.isRowByRow {
			if why += TableHint(t.log); j.hasPeriod() && !t.hasWindows() {
				why += ", and no period"
			}
		}
		own = append(own, doubt{why: why, concerns: all})
	}
	for _, d := range v.doubts {
		if !t.upstream[d.node] {
			continue
		}
		x := doubt{why: d.why, concerns: all}
		if d.concerns != nil && j.keepsKeys(d.node, t.upstream) && (t.HasSlots || !j.endsInSlots(t.upstream)) {
			x.concerns = d.concerns
		} else if reach, ok := j.reach(d.node, t); ok && d.before > 0 {
			sure := time.UnixMilli(d.before + reach).UTC()
			x.concerns = func(r diff.Row) bool { return r.Start.Before(sure) }
			x.why += ", or --since " + sure.Add(time.Second).Format(time.RFC3339)
		}
		own = append(own, x)
	}
	own = append(own, j.doubtEmptyGroups(t)...)
	if !j.isWhole(t) && !t.HasEvents && !j.hasFile && t.upstream.has(j.maySpareUpdates) {
		own = append(own, doubt{concerns: func(r diff.Row) bool { return r.Want == nil || r.Got == nil },
			why: "timing decides which rows change for a moment, so one may have gone back to the value from before the start"})
	}
	for _, n := range j.Nodes {
		// The recomputation leaves out the ranks that such records write, but only in its own order.
		if n.Keys == graph.SlotKeys && t.upstream[n] && !t.HasSlots && !j.hasFile && j.endsInSlots(t.upstream) &&
			j.hasMoved(v, j.upstream(n)) && j.hasRacyUpdates(j.upstream(n)) {
			own = append(own, doubt{concerns: all, why: fmt.Sprintf("records that were on their way to %q may have "+
				"written other ranks; pause the application, or give --end a savepoint", n.Label())})
		}
	}
	if j.Env.KeepsAborted && !j.hasFile && t.upstream.has(keepsState) {
		keepsRows := j.keepsRows(t)
		own = append(own, doubt{why: repeated, concerns: func(r diff.Row) bool {
			isLost := r.Got == nil && r.Want != nil || j.hasRival && r.Want == nil && r.Got != nil
			return !keepsRows || !isLost
		}})
	}
	return own
}

// isWhole reports whether all rows of a target are read. From a savepoint on, a topic lacks the
// earlier values, to which a row may go back.
func (j *job) isWhole(t *target) bool { return t.store != nil || j.Start == nil && j.Copied.IsZero() }

// maySpareUpdates reports whether timing decides for which keys a node passes a table's updates on.
func (j *job) maySpareUpdates(n *graph.Node) bool {
	passes := n.Keys == graph.SameKeys && (n.OnlyMaps || n.OnlyForwards || sendsUpdates(n) || isOnCommit(n) || isFinal(n))
	if passes || !slices.ContainsFunc(n.Parents, func(m *graph.Node) bool { return m.Sends == graph.Updates }) {
		return false
	}
	return j.upstream(n).has(isOnCommit) || j.hasRacyUpdates(j.upstream(n))
}

// hasRacyUpdates is isRacy for the updates of tables. Those have one order on a single path through
// single partitions, if nothing holds them back.
func (j *job) hasRacyUpdates(up nodes) bool {
	ends := 0
	return j.isRacy(up) && up.has(func(n *graph.Node) bool {
		if in := j.Input[n]; in != nil && (in.IsMatch() || j.c.Topics.Count(in.Full(j.Env.App)) != 1) {
			return true
		}
		if !slices.ContainsFunc(j.After[n], func(m *graph.Node) bool { return up[m] }) {
			ends++
		}
		return ends > 1 || len(j.Before[n]) > 1 || n.Holds != graph.HoldsNothing
	})
}

// doubtEmptyGroups is for aggregates of tables. An update that the next one takes back leaves the
// row of its group behind, and timing may decide which updates there are.
func (j *job) doubtEmptyGroups(t *target) (own []doubt) {
	for _, n := range j.Nodes {
		if !n.KeepsEmptyGroups || !t.upstream[n] || j.hasFile {
			continue
		}
		var isTimed bool
		for _, m := range j.Upstream(regroupsRows, n) {
			if regroupsRows(m) {
				up := j.upstream(m.Parents...)
				isTimed = isTimed || up.has(isOnCommit) || up.has(isComputed) && j.hasRacyUpdates(up)
			}
		}
		if !isTimed {
			continue
		}
		changesOthers := t.upstream.has(func(m *graph.Node) bool {
			return m != n && j.upstream(m)[n] && isComputed(m) && !sendsUpdates(m) && !isOnCommit(m)
		})
		showsZero := n.EmptiesToZero && j.isWhole(t) && !t.upstream.has(func(m *graph.Node) bool {
			passes := m.OnlyForwards || sendsUpdates(m) || isOnCommit(m) || j.Input[m] != nil || j.Output[m] != nil
			return m != n && j.upstream(m)[n] && !passes
		})
		mayBeEmpty := func(value []byte) bool {
			count, err := strconv.ParseInt(string(value), 10, 64)
			return !showsZero || err != nil || count == 0
		}
		own = append(own, doubt{
			why: fmt.Sprintf("%q keeps the groups that have become empty, and timing decides which there are", n.Label()),
			concerns: func(r diff.Row) bool {
				return changesOthers || r.Want == nil && mayBeEmpty(r.Got) || r.Got == nil && mayBeEmpty(r.Want)
			}})
	}
	return own
}

// keepsRows reports whether a record that comes twice can change the values of a target, but cannot
// take a row away. That needs state that only aggregates, and nothing behind it that chooses by
// values.
func (j *job) keepsRows(t *target) bool {
	if t.isMixed || t.HasEvents && j.hasRival { // the rival's second copy of an event may have another value
		return false
	}
	return !t.upstream.has(func(n *graph.Node) bool {
		aggregates := n.Sends == graph.Updates && n.Order == graph.RecordOrder && j.StoreOf(n).Layout.Form != state.BySession
		mapsAll := n.OnlyMaps && recompute.Stops(cmp.Or(n.OnError, j.Env.OnProcess)) // else a failure leaves the record out
		passes := mapsAll || n.OnlyForwards || sendsUpdates(n) || isFinal(n) || isOnCommit(n) ||
			j.Input[n] != nil || j.Output[n] != nil && !j.Output[n].Dynamic
		return j.upstream(n).has(keepsState) && (n.Keys != graph.SameKeys || !passes && (!aggregates || j.mayDelete(n)))
	})
}

// mayDelete reports whether an aggregation may delete a row for its value. A nil pointer does that.
func (j *job) mayDelete(n *graph.Node) bool {
	s, err := j.catalog.Store(n.WrittenStore)
	return !n.ReplacesRows && (err != nil || s.Decl.Layout.Value == nil || s.Decl.Layout.Rewrite != nil ||
		s.Value.Type().Kind() == reflect.Pointer)
}

// reach returns for how many ms a record of a source can change the rows of a target. ok is false
// if there is no limit.
func (j *job) reach(source *graph.Node, t *target) (ms int64, ok bool) {
	for n := range t.upstream {
		if d := j.StoreOf(n); j.upstream(n)[source] && d.Name != "" {
			if d.Layout.Form != state.ByWindow || n.IsProcessor {
				return 0, false
			}
			ms += d.Retention
		}
	}
	return ms, t.hasTimes()
}

// doubtOperators finds the operators whose results depend on more than other orders can show.
func (j *job) doubtOperators(v *view) {
	j.doubtDisorder(v)
	for _, n := range j.Nodes {
		up := j.upstream(n)
		isRacy, seesCommits := j.isRacy(up) && !v.inOrder[n], up.has(isOnCommit)
		_, isTimed := recompute.GraceOf(j.Flow, n)
		isTimed = isTimed || v.hasTimers[n]
		countsUpdates := j.countsUpdates(n)
		switch {
		case isRacy && n.Order == graph.ClockOrder && !n.IsProcessor: // for those, see doubtTasks
			v.doubts.add(n, "%q depends on the order in which partitions are read", n.Label())
		case j.wasDual && n.Order == graph.ClockOrder && n.Sends == graph.Updates:
			v.doubts.add(n, "a cut-over may have made %q send its rows early", n.Label())
		case seesCommits && (countsUpdates || n.Order == graph.ClockOrder && !n.IsProcessor):
			v.doubts.add(n, "the updates that reach %q depend on the moments of commits", n.Label())
		case countsUpdates && isRacy && j.hasRacyUpdates(up):
			v.doubts.add(n, "the updates that reach %q depend on the order in which partitions are read", n.Label())
		case joinsTable(n) && isRacy && (j.Env.MaxIdle < 0 || j.tableOf(n).has(isComputed)):
			v.doubts.add(n, "which row %q finds depends on the order in which partitions are read", n.Label())
		case (joinsTable(n) || n.IsProcessor) && j.rowsOf(n).has(isOnCommit):
			v.doubts.add(n, "which row %q finds depends on the moments of commits", n.Label())
		case isTimed && up.has(func(m *graph.Node) bool { return j.isReread(m, isRacy) || j.isLoop(m) }):
			// The replay reads such a topic from the log, so it does not see the lag of its records.
			v.doubts.add(n, "whether results are late at %q depends on the speed of the tasks upstream", n.Label())
		}
	}
}

// countsUpdates reports whether a node takes the updates of a table as events. The sink of a user's
// topic does not: the Shape says what counts there.
func (j *job) countsUpdates(n *graph.Node) bool {
	return slices.ContainsFunc(n.Parents, sendsUpdates) && (j.Output[n] == nil || j.Output[n].Repartition)
}

// isComputed reports whether a node makes a table that is more than the rows of one topic.
func isComputed(n *graph.Node) bool { return !n.IsRowByRow }

const useSavepoint = "give --start a later savepoint"

// doubtHistory finds what the offsets say about other builds, other starts and moves.
func (j *job) doubtHistory(v *view) {
	for _, p := range slices.SortedFunc(maps.Keys(v.after), byName) {
		c, in, start := v.after[p], j.inputs[p.Topic], j.source.Saved(j.Start, p.Topic).Committed(p.Number)
		sub := j.Sub[in.Node]
		if j.reset != nil && j.Start != nil && j.Start.Created.Before(j.reset.Time) {
			v.doubts.add(in.Node, "the application was reset after the savepoint; leave out --start, or give a later one")
		}
		if c.Moved() || c.Meta.Foreign {
			v.doubts.add(in.Node, "another program has set the offsets of %s", p.Topic)
		}
		if j.Start == nil && (in.Start != graph.Start{} || meta.FirstCount(0, []meta.Committed{c}, nil) > 0) {
			v.doubts.add(in.Node, "the application may not have begun at the first record of %s; %s", p.Topic, useSavepoint)
		}
		if c.Meta.Clocks[meta.RestoredClock] != start.Meta.Clocks[meta.RestoredClock] {
			v.doubts.add(in.Node, "`savepoint restore` or `dualrun start` has set the application's offsets and state; "+
				"give --start a savepoint from after that")
		}
		lacks := func(name string) bool {
			since := c.Since(meta.NameHash(name), false)
			return since >= 0 && !in.IsMatch() && since != start.Since(meta.NameHash(name), false)
		}
		for _, slot := range in.Stores {
			d := sub.Stores[slot]
			for _, n := range j.Writers[d.Name] {
				if lacks(d.Full()) && !d.MayLag {
					v.doubts.add(n, "store %s was added later, or offsets were moved; %s", d.Name, useSavepoint)
				}
				part := c.Meta.Part(meta.NameHash(d.Full()))
				if part != nil && !meta.SameFormat(part.Format, meta.FormatHash(meta.StoreFormat(d))) {
					v.doubts.add(n, "store %s has another format; use the build that the application runs", d.Name)
				}
			}
		}
		for _, i := range in.Outputs {
			if out := sub.Outputs[i]; out.Repartition && lacks(out.Full("")) {
				v.doubts.add(out.Node, "repartition %s was added later, or offsets were moved; %s", out.Name, useSavepoint)
			}
		}
		if c.Meta.IdleTime() > start.Meta.IdleTime() {
			j.doubtNudges(v, sub, &c.Meta)
		}
	}
}

// doubtNudges is for a task whose clocks have moved without a record. Behind a topic, a nudge goes
// no further than the watermark, and witness.sent sees the records that are behind that. Only
// CloseIdle goes past all records.
func (j *job) doubtNudges(v *view, sub *graph.Sub, m *meta.Meta) {
	newest := int64(-1)
	for p, c := range v.after {
		if !j.inputs[p.Topic].HasUpstream() {
			newest = max(newest, c.Meta.PartitionTime)
		}
	}
	if _, isFormer := m.Clocks[meta.IdleClock]; j.Env.CloseIdle > 0 {
		j.doubtClocks(v, sub.Nodes, "CloseIdle has moved the time of %q by the wall clock")
		return
	} else if isFormer || m.IdleTime() > newest && !j.hasRival {
		j.doubtClocks(v, sub.Nodes, "the clock of %q may have gone past all input, perhaps by CloseIdle in an earlier run")
		return
	}
	// With no topic before it, a node is nudged only while it keeps another clock back. The windows
	// before it go along, and so does what meets its results in the task.
	plan, nudged := progress.New(j.graph, nil), make(nodes)
	for _, n := range sub.Nodes {
		behind := j.withLinks.Downstream(nil, n)
		holds := n.Holds == graph.UntilEventTime || v.hasTimers[n] || j.StoreOf(n).TTL > 0
		isAwaited := slices.ContainsFunc(behind[1:], func(m *graph.Node) bool { return j.hasClock(m) || isFinal(m) })
		for _, m := range behind {
			if holds && isAwaited && j.Sub[m] == sub && !plan.OfOperator(n).FollowsTopic() {
				maps.Copy(nudged, j.upstream(m))
			}
		}
	}
	j.doubtClocks(v, slices.DeleteFunc(slices.Clone(sub.Nodes), func(n *graph.Node) bool {
		return !nudged[n] || plan.OfOperator(n).FollowsTopic()
	}), "the clock of %q may have gone on without a record, and the log does not say when")
}

// hasClock reports whether a node may go by event time.
func (j *job) hasClock(n *graph.Node) bool {
	_, isTimed := recompute.GraceOf(j.Flow, n)
	return isTimed || n.IsProcessor || j.StoreOf(n).TTL > 0
}

// doubtClocks doubts those of some nodes that go by event time.
func (j *job) doubtClocks(v *view, nodes []*graph.Node, format string) {
	for _, n := range nodes {
		if j.hasClock(n) {
			v.doubts.add(n, format, n.Label())
		}
	}
}

// doubtCorrections reads the journal of `state set` and `state erase`.
func (j *job) doubtCorrections(v *view) error {
	journal, err := correction.Journal(j.ctx, j.c.Cluster)
	for _, e := range journal {
		s, unknown := j.catalog.Store(e.Store)
		if unknown != nil || j.Start != nil && e.Time.Before(j.Start.Created) {
			continue
		}
		for _, n := range j.Writers[e.Store] {
			v.doubts = append(v.doubts, &doubt{node: n,
				why: fmt.Sprintf("`state %s` has changed a row of %s at %s; %s", e.Op, e.Store,
					e.Time.UTC().Format(time.RFC3339), useSavepoint),
				concerns: func(r diff.Row) bool {
					key, err := s.Key.Parse(r.Key)
					return err != nil || e.Concerns(e.Store, key)
				}})
		}
	}
	return err
}
