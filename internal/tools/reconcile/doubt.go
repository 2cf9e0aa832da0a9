package reconcile

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/diff"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
)

// doubt is a reason why rows at a node and downstream may differ without a fault.
type doubt struct {
	kind *kind
	node *graph.Node
	why  string
	// concerns narrows the doubt to some rows, as far as their keys are those of the node.
	concerns func(diff.Row) bool
	// isByTrail is set if only view.trail can narrow it.
	isByTrail bool
}

// raise returns the doubt with this node and text. A new one concerns all rows. It has no effect if
// its kind does not apply to the comparison.
func (v *view) raise(k *kind, n *graph.Node, args ...any) *doubt {
	d := &doubt{kind: k, node: n}
	if !v.is(k.in) {
		return d
	}
	d.why = k.say(args...)
	if i := slices.IndexFunc(v.doubts, func(old *doubt) bool { return old.node == n && old.why == d.why }); i >= 0 {
		return v.doubts[i]
	}
	v.doubts = append(v.doubts, d)
	return d
}

// doubtsOf returns the doubts about a target. concerns is set in each.
func (v *view) doubtsOf(t *target) (own []doubt) {
	all := func(diff.Row) bool { return true }
	if t.isMixed && (v.hasRacyUpdates(t.upstream) || t.upstream.has(isOnCommit)) { // first, for its remedy
		why := mixedUpdates.say()
		if t.HasEvents && !v.is(rowByRow) {
			if why += TableHint(t.log); v.hasPeriod() && !t.hasWindows() {
				why += ", and no period"
			}
		}
		own = append(own, doubt{kind: mixedUpdates, why: why, concerns: all})
	}
	own = append(own, v.doubtLimits(t)...)
	own = append(own, v.doubtBackfill(t)...)
	for _, d := range v.doubts {
		if !t.upstream[d.node] {
			continue
		}
		// An end of order further downstream does not change which records are late at the node.
		if d.kind.needsDisorder && v.isDecided(v.upstream(d.node)) && d.kind != nudgedClock {
			continue
		}
		x := doubt{kind: d.kind, why: d.why, concerns: all}
		if d.kind == closedIdle && v.keepsValues(d.node, t) {
			x.concerns = isOneSided
		} else if d.concerns != nil && v.keepsKeys(d.node, t.upstream) && (t.HasSlots || !v.endsInSlots(t.upstream)) {
			x.concerns = d.concerns
		} else if d.kind.isOfLetters && !v.mayReachOtherKeys(d, t) {
			x.concerns, x.isByTrail = func(r diff.Row) bool { return v.trail.mayReach(t, r) }, true
		} else if d.kind == compactedInput {
			x.endAt(v.uncompactedFrom(t, d.node))
		}
		own = append(own, x)
	}
	own = append(own, v.doubtLastEvents(t)...)
	own = append(own, v.doubtEmptyGroups(t)...)
	own = append(own, v.doubtUnchanged(t)...)
	if !v.isWhole(t) && !t.HasEvents && t.upstream.has(v.maySpareUpdates) {
		own = append(own, doubt{concerns: func(r diff.Row) bool { return r.Want == nil || r.Got == nil },
			kind: changedBack, why: changedBack.say()})
	}
	for _, n := range v.Nodes {
		// The recomputation leaves out the ranks that such records write, but only in its own order.
		if n.Keys == graph.SlotKeys && t.upstream[n] && !t.HasSlots && v.endsInSlots(t.upstream) &&
			v.hasMoved(v.upstream(n)) && v.hasRacyUpdates(v.upstream(n)) {
			own = append(own, doubt{concerns: all, kind: ranksInFlight, why: ranksInFlight.say(n.Label())})
		}
	}
	if v.Env.KeepsAborted && t.upstream.has(keepsState) {
		// A replay cannot explain a missing row if only aggregations by the same key, MapValues and
		// Final follow the first store. Sessions, pointers, ToEach and skipped failures can remove one.
		keepsRows := v.keepsRows(t)
		own = append(own, doubt{kind: repeated, why: repeated.say(), concerns: func(r diff.Row) bool {
			isLost := r.Got == nil && r.Want != nil || v.is(withVersion) && r.Want == nil && r.Got != nil
			return !keepsRows || !isLost
		}})
	}
	hasUnreadInput := t.upstream.has(func(n *graph.Node) bool { return v.unreadInputs[n] })
	if hasUnreadInput && !t.upstream.has(keepsState) { // with state, see repeated
		own = append(own, doubt{kind: uncommitted, why: uncommitted.say(), concerns: func(r diff.Row) bool {
			return r.Want == nil || !t.HasEvents
		}})
	}
	isDecided := v.isDecided(t.upstream)
	return slices.DeleteFunc(own, func(d doubt) bool {
		isRuledOut := d.kind.needsDisorder && isDecided
		return isRuledOut || !v.is(d.kind.in)
	})
}

// isWhole reports whether all rows of a target are read. From a savepoint on, a topic lacks the
// earlier values, to which a row may go back.
func (f *facts) isWhole(t *target) bool { return t.store != nil || f.Start == nil && f.Copied.IsZero() }

// maySpareUpdates reports whether timing decides for which keys a node passes a table's updates on.
func (f *facts) maySpareUpdates(n *graph.Node) bool {
	passesAll := n.OnlyMaps || n.OnlyForwards || n.StreamsUpdates() || isOnCommit(n) || isFinal(n)
	passes := n.Keys == graph.SameKeys && passesAll
	if passes || !slices.ContainsFunc(n.Parents, func(m *graph.Node) bool { return m.Sends == graph.Updates }) {
		return false
	}
	return f.upstream(n).has(isOnCommit) || f.hasRacyUpdates(f.upstream(n))
}

// hasRacyUpdates is isRacy for the updates of tables. Those have one order on a single path through
// single partitions, if nothing holds them back.
func (f *facts) hasRacyUpdates(up nodes) bool {
	ends := 0
	return f.isRacy(up) && up.has(func(n *graph.Node) bool {
		if in := f.Input[n]; in != nil && (in.IsMatch() || f.counts[in.Full(f.Env.App)] != 1) {
			return true
		}
		if !slices.ContainsFunc(f.After[n], func(m *graph.Node) bool { return up[m] }) {
			ends++
		}
		return ends > 1 || len(f.Before[n]) > 1 || n.Holds != graph.HoldsNothing
	})
}

// doubtEmptyGroups is for aggregates of tables. An update that the next one takes back leaves the
// row of its group behind, and timing may decide which updates there are.
func (f *facts) doubtEmptyGroups(t *target) (own []doubt) {
	for _, n := range f.Nodes {
		if !n.KeepsEmptyGroups || !t.upstream[n] {
			continue
		}
		var isTimed bool
		for _, m := range f.Upstream(regroupsRows, n) {
			if regroupsRows(m) {
				up := f.upstream(m.Parents...)
				isTimed = isTimed || up.has(isOnCommit) || up.has(isComputed) && f.hasRacyUpdates(up)
			}
		}
		if !isTimed {
			continue
		}
		// State downstream has absorbed the extra row, so any of its rows may differ. Elsewhere an
		// emptied group explains only a row that one side lacks.
		changesOthers := t.upstream.has(func(m *graph.Node) bool {
			return m != n && f.upstream(m)[n] && isComputed(m) && !m.StreamsUpdates() && !isOnCommit(m)
		})
		// For a plain Count that row must be 0, or a lost count would be excused. A topic that is read
		// from a savepoint on is exempt: its row may have returned to an earlier value.
		showsZero := n.EmptiesToZero && f.isWhole(t) && !t.upstream.has(func(m *graph.Node) bool {
			passes := m.OnlyForwards || m.StreamsUpdates() || isOnCommit(m) || f.Input[m] != nil || f.Output[m] != nil
			return m != n && f.upstream(m)[n] && !passes
		})
		mayBeEmpty := func(value []byte) bool {
			count, err := strconv.ParseInt(string(value), 10, 64)
			return !showsZero || err != nil || count == 0
		}
		own = append(own, doubt{
			kind: emptyGroups, why: emptyGroups.say(n.Label()),
			concerns: func(r diff.Row) bool {
				return changesOthers || r.Want == nil && mayBeEmpty(r.Got) || r.Got == nil && mayBeEmpty(r.Want)
			}})
	}
	return own
}

// doubtUnchanged is for a SkipUnchanged that skips only what its task has sent. The recomputation
// starts at other moments than the application's tasks, so it repeats other rows.
func (v *view) doubtUnchanged(t *target) (own []doubt) {
	isUnsure := func(n *graph.Node) bool { return n.HasUnsureOld || v.lacksRecords(n) }
	for _, n := range v.Nodes {
		if !n.ComparesRows || !t.upstream[n] {
			continue
		}
		if !v.Env.KeepsAborted && !v.upstream(n).has(isUnsure) {
			continue
		}
		showsRepeats := t.HasEvents || v.withStores.HistoryNeeded(n, t.ends...) >= graph.UpToFunction ||
			t.upstream.has(func(m *graph.Node) bool { return v.upstream(m)[n] && v.hasClock(m) })
		// A repeat changes no last value, but it may be all that a topic has of a row since the start.
		isPartial := !v.isWhole(t)
		own = append(own, doubt{kind: unchangedRows, why: unchangedRows.say(n.Label()),
			concerns: func(r diff.Row) bool { return showsRepeats || isPartial && isOneSided(r) }})
	}
	return own
}

// lacksRecords reports whether the store of a node has missed records, now or at the start.
func (v *view) lacksRecords(n *graph.Node) bool {
	if n.WrittenStore == "" {
		return false
	}
	d := v.StoreOf(n)
	for p, after := range v.after {
		in := v.inputs[p.Topic]
		isFed := slices.ContainsFunc(in.Stores, func(slot int) bool { return v.Sub[in.Node].Stores[slot].Name == d.Name })
		if start := v.atStart[p]; isFed && (after.Lacks(d) || start.Lacks(d)) {
			return true
		}
	}
	return false
}

// keepsRows reports whether a record that comes twice can change the values of a target, but cannot
// take a row away. That needs state that only aggregates, and nothing behind it that chooses by
// values.
func (f *facts) keepsRows(t *target) bool {
	if t.isMixed || t.HasEvents && f.is(withVersion) { // the rival's second copy of an event may have another value
		return false
	}
	return !t.upstream.has(func(n *graph.Node) bool {
		aggregates := n.Sends == graph.Updates && n.Order == graph.RecordOrder && f.StoreOf(n).Layout.Form != state.BySession
		mapsAll := n.OnlyMaps && recompute.Stops(cmp.Or(n.OnError, f.Env.OnProcess)) // else a failure leaves the record out
		passes := mapsAll || n.OnlyForwards || n.StreamsUpdates() || isFinal(n) || isOnCommit(n) ||
			f.Input[n] != nil || f.Output[n] != nil && !f.Output[n].Dynamic
		return f.upstream(n).has(keepsState) && (n.Keys != graph.SameKeys || !passes && (!aggregates || f.mayDelete(n)))
	})
}

// mayDelete reports whether an aggregation may delete a row for its value. A nil pointer does that.
func (f *facts) mayDelete(n *graph.Node) bool {
	s, err := f.catalog.Store(n.WrittenStore)
	return !n.ReplacesRows && (err != nil || s.Decl.Layout.Value == nil || s.Decl.Layout.Rewrite != nil ||
		s.Value.Type().Kind() == reflect.Pointer)
}

// doubtOperators finds the operators whose results depend on timing.
func (v *view) doubtOperators() {
	for _, n := range v.Nodes {
		if v.dependsOnOrder(n) {
			v.doubtOrder(n)
		}
		if v.wasDual && n.Order == graph.ClockOrder && n.SendsUpdates() {
			v.raise(earlyRows, n, n.Label())
		}
		if isOnCommit(n) {
			for _, m := range v.needingEarlier(n) {
				v.raise(updatesByCommit, m, m.Label())
			}
		}
		if n.SendsUpdates() && n.Order != graph.AnyOrder && v.hasRacyUpdates(v.upstream(n)) {
			v.doubtUpdates(n)
		}
	}
}

// needingEarlier returns the first nodes whose results depend on more than the last updates of a
// table.
func (f *flow) needingEarlier(table *graph.Node) []*graph.Node {
	all := f.withStores.Histories(table)
	needsMore := func(n *graph.Node) bool { return all[n] >= graph.LastChosen }
	return filter(f.withStores.Downstream(needsMore, table), needsMore)
}

// isComputed reports whether a node makes a table that is more than the rows of one topic.
func isComputed(n *graph.Node) bool { return !n.IsRowByRow }

// doubtHistory finds what the offsets say about other builds, other starts and moves.
func (v *view) doubtHistory() {
	for _, p := range slices.SortedFunc(maps.Keys(v.after), byName) {
		c, in, start := v.after[p], v.inputs[p.Topic], v.atStart[p]
		sub := v.Sub[in.Node]
		if v.reset != nil && v.Start != nil && v.Start.Created.Before(v.reset.Time) {
			v.raise(resetSinceStart, in.Node)
		}
		if c.Moved() || c.Meta.Foreign {
			v.raise(movedOffsets, in.Node, p.Topic)
		}
		if v.missingOf(p.Topic).HasUnknownStart {
			v.raise(laterStart, in.Node, p.Topic)
		}
		lacks := func(name string) bool {
			since := c.Since(meta.NameHash(name), false)
			return since >= 0 && !in.IsMatch() && since != start.Since(meta.NameHash(name), false)
		}
		for _, slot := range in.Stores {
			d := sub.Stores[slot]
			for _, n := range v.Writers[d.Name] {
				if lacks(d.Full()) && !d.MayLag {
					v.raise(addedStore, n, d.Name)
				}
				part := c.Meta.Part(meta.NameHash(d.Full()))
				if part != nil && !meta.SameFormat(part.Format, meta.FormatHash(meta.StoreFormat(d))) {
					v.raise(otherFormat, n, d.Name)
				}
			}
		}
		for _, i := range in.Outputs {
			if out := sub.Outputs[i]; out.Repartition && lacks(out.Full("")) {
				v.raise(addedRepartition, out.Node, out.Name)
			}
		}
		if c.Meta.IdleTime() > start.Meta.IdleTime() {
			v.doubtNudges(sub, &c.Meta)
		}
	}
}

// doubtNudges is for a task whose clocks have moved without a record. Behind a topic, a nudge goes
// no further than the watermark, and doubtLate sees the records that are behind that. Only
// CloseIdle goes past all records.
func (v *view) doubtNudges(sub *graph.Sub, m *meta.Meta) {
	newest := int64(-1)
	for p, c := range v.after {
		if !v.inputs[p.Topic].HasUpstream() {
			newest = max(newest, c.Meta.PartitionTime)
		}
	}
	open := slices.DeleteFunc(slices.Clone(sub.Nodes), func(n *graph.Node) bool {
		return v.hadOnlyTimelyNudges(n, m)
	})
	if _, isFormer := m.Clocks[meta.IdleClock()]; v.Env.CloseIdle > 0 {
		v.doubtClocks(open, closedIdle)
		return
	} else if isFormer || m.IdleTime() > newest && !v.is(withVersion) {
		v.doubtClocks(open, pastAllInput)
		return
	}
	// With no topic before it, a node is nudged only while it keeps another clock back. The windows
	// before it go along, and so does what meets its results in the task.
	plan, nudged := progress.New(v.graph, nil), make(nodes)
	for _, n := range sub.Nodes {
		behind := v.withLinks.Downstream(nil, n)
		holds := n.Holds == graph.UntilEventTime || v.hasTimers[n] || v.TTLOf(n) > 0
		isAwaited := slices.ContainsFunc(behind[1:], func(m *graph.Node) bool { return v.hasClock(m) || isFinal(m) })
		for _, m := range behind {
			if holds && isAwaited && v.Sub[m] == sub && !plan.OfOperator(n).FollowsTopic() {
				maps.Copy(nudged, v.upstream(m))
			}
		}
	}
	v.doubtClocks(slices.DeleteFunc(open, func(n *graph.Node) bool {
		return !nudged[n] || plan.OfOperator(n).FollowsTopic()
	}), nudgedClock)
}

// hasClock reports whether a node may go by event time.
func (f *facts) hasClock(n *graph.Node) bool {
	_, isTimed := recompute.GraceOf(f.Flow, n)
	return isTimed || n.IsProcessor || f.TTLOf(n) > 0
}

// doubtClocks doubts those of some nodes that go by event time.
func (v *view) doubtClocks(nodes []*graph.Node, k *kind) {
	for _, n := range nodes {
		if v.hasClock(n) {
			v.raise(k, n, n.Label())
		}
	}
}

// doubtCorrections finds the rows that `state set` and `state erase` have changed.
func (v *view) doubtCorrections() {
	for _, e := range v.journal {
		if e.FoundNothing() {
			continue
		}
		s, unknown := v.catalog.Store(e.Store)
		if unknown != nil || v.Start != nil && v.Start.Includes(e) {
			continue
		}
		for _, n := range v.Writers[e.Store] {
			v.doubts = append(v.doubts, &doubt{node: n,
				kind: corrected, why: corrected.say(e.Op, e.Store,
					e.Time.UTC().Format(time.RFC3339)),
				concerns: func(r diff.Row) bool {
					key, err := s.Key.Parse(r.Key)
					isOfMember := s.Decl.Layout.Erasure.IsMember != nil // the entry does not name its groups
					return err != nil || isOfMember || e.Concerns(e.Store, key)
				}})
		}
	}
}

// doubtInFlight finds the work that the application had begun, and not finished.
func (v *view) doubtInFlight() {
	for _, topic := range v.backlogs {
		v.raise(backlogInside, v.inputs[topic].Node, topic)
	}
	for p, before := range v.before {
		after := v.after[p]
		if before.Meta.IsUnfinished() || after.Meta.IsUnfinished() {
			v.raise(midStep, v.inputs[p.Topic].Node, p.Topic)
		}
		if before.Meta.HasCalls() || after.Meta.HasCalls() {
			v.raise(callsInFlight, v.inputs[p.Topic].Node, p.Topic)
		}
	}
}
