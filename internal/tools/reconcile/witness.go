package reconcile

import (
	"cmp"
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/diff"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
	"github.com/kolkstreams/kolk/processor"
)

// witness watches a recomputation for input that the application may have treated otherwise.
type witness struct {
	*view
	tables  map[string]*tableInput    // by topic
	read    map[local.Partition]int64 // number of records
	oldest  map[string]int64          // by topic: the time of its earliest record
	failed  map[string]int            // records, by topic
	letters map[letter]letterCount
	keys    map[*doubt]map[string][]int64 // see doubtKey
	room    int64                         // how many more keys and times are kept
	homes   *homes                        // may be nil
	asOf    asOfJoins

	isBetween bool  // the recomputation has passed the first position
	isOver    bool  // the recomputation has gone beyond the application
	hasUnread bool  // and has found records there
	unread    nodes // the sources and stores that have had records of the period there
}

// tableInput is a topic whose rows are joined with streams.
type tableInput struct {
	joins  []*graph.Node
	newest int64
}

func byName(a, b local.Partition) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Number, b.Number))
}

func (v *view) newWitness() *witness {
	w := &witness{view: v, tables: v.tableInputs(), read: map[local.Partition]int64{}, oldest: map[string]int64{},
		failed: map[string]int{}, letters: map[letter]letterCount{}, keys: map[*doubt]map[string][]int64{},
		room: v.Memory / 1024, unread: nodes{}}
	w.asOf = v.newAsOfJoins(w.tables)
	return w
}

func (f *facts) tableInputs() map[string]*tableInput {
	all := make(map[string]*tableInput)
	for _, topic := range recompute.UserInputs(f.graph) {
		t := new(tableInput)
		for _, n := range f.Nodes {
			if in := f.inputs[topic]; in == nil && f.readsGlobal(n, topic) ||
				in != nil && f.tableOf(n)[in.Node] && !f.upstream(n.Parents...)[in.Node] {
				t.joins, all[topic] = append(t.joins, n), t
			}
		}
	}
	return all
}

// doubtKey makes a doubt concern the key of a record, and if at is not negative only the windows
// around that time. If there are too many keys, it concerns all.
func (w *witness) doubtKey(d *doubt, topic string, key []byte, at int64) {
	times, isKnown := w.keys[d]
	concernsAll := isKnown && d.concerns == nil
	if concernsAll || !w.is(d.kind.in) {
		return
	}
	if !isKnown {
		times = make(map[string][]int64)
		w.keys[d] = times
		d.concerns = func(r diff.Row) bool {
			return slices.ContainsFunc(times[text.Plain(r.Key)], func(at int64) bool {
				return at < 0 || r.End.IsZero() || r.Start.UnixMilli()-1 <= at && at <= r.End.UnixMilli()
			})
		}
	}
	t, _ := w.catalog.Topic(topic)
	name, err := t.Key.JSON(key)
	in := w.inputs[topic]
	if w.room--; w.room < 0 || err != nil || key == nil || in == nil || !w.keepsKeys(in.Node, w.upstream(d.node)) {
		d.concerns = nil
		return
	}
	times[text.Plain(name)] = append(times[text.Plain(name)], at)
}

// fetched sees the records of users' topics.
func (w *witness) fetched(p local.Partition, recs []engine.Record) {
	if len(recs) == 0 {
		return
	}
	if in := w.inputs[p.Topic]; w.isOver {
		w.hasUnread = true
		inPeriod := func(r engine.Record) bool { return w.inPeriod(r.Time) }
		if in != nil && !in.HasOwnTime && slices.ContainsFunc(recs, inPeriod) {
			w.unread[in.Node] = true
		}
		return
	}
	if w.homes != nil {
		w.homes.see(p, recs)
	}
	t := w.tables[p.Topic]
	w.read[p] += int64(len(recs))
	oldest := slices.MinFunc(recs, func(a, b engine.Record) int { return cmp.Compare(a.Time, b.Time) }).Time
	if before, ok := w.oldest[p.Topic]; !ok || oldest < before {
		w.oldest[p.Topic] = oldest
	}
	w.doubtReplays(p, recs)
	for i := 0; t != nil && i < len(recs); i++ {
		t.newest = max(t.newest, recs[i].Time)
		w.asOf.seeRow(p, &recs[i])
	}
}

// changed sees the rows of all stores. Unread input may change one whose result is held back, and
// the times in the log do not show that if the source takes its own, or the window began earlier.
func (w *witness) changed(d *state.Decl, key, value []byte, at int64) {
	if !w.hasUnread || value == nil || d.IsAuxiliary(key) {
		return
	}
	if form := d.Layout.Form; !d.Layout.IsInternal && (form == state.ByWindow || form == state.BySession) {
		_, at, _, _ = d.Split(key)
	}
	for _, n := range w.Writers[d.Name] {
		w.unread[n] = w.unread[n] || w.inPeriod(at)
	}
}

// doubtReplays finds the copies from `dlq replay` that the recomputation cannot match with their
// originals. The settings may no longer name the topic of their letters.
func (w *witness) doubtReplays(p local.Partition, recs []engine.Record) {
	topic := p.Topic
	for i, in := 0, w.inputs[topic]; in != nil && i < len(recs); i++ {
		if w.isUnmatchedCopy(p, &recs[i]) {
			d := w.raise(replayedInput, in.Node, topic)
			w.doubtKey(d, topic, recs[i].Key, -1)
			w.trail.add(in, topic, recs[i].Key, recs[i].Value)
		}
	}
}

// doubtLate sees a record that is late here. Where partitions meet, it may have been in time in the
// application. Its doubt covers only its own results, or one such record would cost the verdict.
func (w *witness) doubtLate(d drops.Drop) {
	n := w.named(d.Node)
	if n == nil || !w.isRacy(w.upstream(n)) {
		return
	}
	key, at := d.Key, int64(-1)
	if store := w.StoreOf(n); store.Layout.IsByID {
		key = nil // its duplicates may have other keys
	} else if store.Layout.Form == state.ByWindow && store.Ends != nil {
		at = d.Time
	}
	w.doubtKey(w.raise(pastGrace, n, n.Label()), d.Topic, key, at)
}

// dropped sees records that are late here, or that fail and would have stopped the application.
func (w *witness) dropped(d drops.Drop, from local.Origin) {
	if w.homes != nil {
		w.homes.forget(d)
	}
	if d.Reason == string(processor.Late) && !w.isOver {
		w.doubtLate(d)
	}
	if d.Reason != "skipped" || w.isOver {
		return
	}
	n, in := w.named(d.Node), w.inputs[d.Topic]
	if n == nil {
		return
	}
	policy := w.Env.OnProcess
	if w.Input[n] != nil {
		policy = w.Env.OnDecode
	} else if w.Output[n] != nil && (n.Holds == graph.HoldsNothing || !recompute.Stops(policy)) {
		policy = w.Env.OnProduce // a sink that combines records also runs a function, so either may apply
	}
	isNamed := in != nil && !in.Repartition &&
		slices.Contains(w.Env.SkipRecords, current.RecordName(d.Topic, d.Partition, d.Offset))
	if isNamed || !recompute.Stops(cmp.Or(n.OnError, policy)) {
		return
	}
	if in != nil && !from.IsKept {
		n = in.Node // a skipped record reaches no node
	}
	name := "a record"
	if w.failed[d.Topic]++; w.failed[d.Topic] <= 3 && from.Partition != nil {
		name = current.RecordName(from.Topic, from.Number, from.Offset)
	}
	w.doubtKey(w.raise(skippedFailure, n,
		name, w.named(d.Node).Label()), d.Topic, d.Key, -1)
}

// doubtInputs finds input that is gone, or that the application has not taken.
func (w *witness) doubtInputs() {
	for _, p := range slices.SortedFunc(maps.Keys(w.Ranges), byName) {
		r, in, t := w.Ranges[p], w.inputs[p.Topic], w.tables[p.Topic]
		isThinned := w.missingOf(p.Topic).MayBeThinned
		if isThinned && w.mayBeThinned(in) {
			w.thinned = append(w.thinned, in.Node)
			for _, n := range w.mindCompaction(in) {
				w.raise(thinnedForOne, n, p.Topic)
			}
		}
		for _, n := range w.Nodes {
			// A processor counts no missing rows, and a task that reads the topic too races with the table.
			if w.readsGlobal(n, p.Topic) &&
				(n.IsProcessor || in != nil || isThinned || r.From > 0 || w.hadRecords(n, t.newest)) {
				w.raise(globalTable, n, n.Label(), p.Topic)
			}
		}
		if in == nil {
			continue
		}
		if t != nil && isThinned {
			for _, n := range t.joins {
				w.raise(thinnedRowsForOne, n, p.Topic, n.Label())
			}
		}
		if isThinned {
			w.raise(compactedInput, in.Node, p.Topic)
		}
	}
	for _, name := range w.Env.SkipRecords {
		topic, _, _, _ := current.ParseRecordName(name)
		if in := w.inputs[topic]; in != nil && in.Repartition {
			if w.failed[topic]--; w.failed[topic] < 0 {
				w.raise(skippedInside, in.Node, name)
			}
		}
	}
}

// doubtTasks looks at the clocks after a recomputation.
func (w *witness) doubtTasks() {
	after := w.byTask(w.after)
	w.hasTimers = make(nodes)
	for _, t := range w.tasks {
		if slices.ContainsFunc(after[t.sub.TaskID(t.partition)], func(m meta.Meta) bool {
			return max(t.newest, m.IdleTime(), 0) < m.StreamTime() // doubtNudges is for nudges
		}) {
			w.doubtClocks(t.sub.Nodes, laterStreamTime)
		}
		for _, p := range t.agenda {
			switch {
			case p.Kind.IsOnWall():
				w.raise(wallTimer, p.Node, p.Node.Label())
			case p.Kind == clocks.PeriodicTimers || p.Kind == clocks.KeyedTimers:
				w.hasTimers[p.Node] = true
			}
		}
		isRacy := len(t.sub.Inputs) > 1 || t.sub.Inputs[0].HasUpstream()
		// Before a deploy added a repartition topic, no watermark kept the clocks behind its records.
		latest := max(t.reached, t.newest)
		for _, n := range t.sub.Nodes {
			switch ttl := w.TTLOf(n); {
			case ttl <= 0 || w.Start == nil && !w.hadRecords(n, latest-ttl):
			case w.isInOrder(w.upstream(n)): // nudges decide when expired rows are deleted
				w.doubtExpiry(n)
			case isRacy:
				w.doubtOrder(n)
			case w.upstream(n).has(isOnCommit):
				w.raise(expiryByCommit, n, n.Label())
			}
		}
		w.doubtUncountedAhead(t, after[t.sub.TaskID(t.partition)])
	}
}

// hadRecords reports whether a node may have had records up to an event time.
func (w *witness) hadRecords(n *graph.Node, until int64) bool {
	up := w.upstream(n)
	for topic, oldest := range w.oldest {
		in, t := w.inputs[topic], w.tables[topic]
		isLookedUp := t != nil && slices.ContainsFunc(t.joins, func(join *graph.Node) bool { return up[join] })
		if in != nil && up[in.Node] && !isLookedUp && (in.HasOwnTime || oldest <= until) {
			return true
		}
	}
	return false
}

// conclude adds the doubts that follow from a whole recomputation.
func (w *witness) conclude() {
	w.findOrdered(w.coveredJoins())
	w.doubtInputs()
	w.doubtTasks()
	if w.is(withLog) { // two versions have the same past
		w.doubtHistory()
		w.doubtCorrections()
		w.doubtLetters()
	}
	w.doubtLosses(w.lost, w.after)
	w.doubtAhead(w.after)
	w.doubtAhead(w.rival)
	w.doubtOperators()
	w.doubtSortedPast()
	for _, n := range w.read {
		w.records += n
	}
	w.isOver = true
}

// side returns that of the rows which the recomputation writes now.
func (w *witness) side() side {
	if w.isBetween {
		return later
	}
	return want
}

// watch adds the witness to hooks.
func (w *witness) watch(h local.Hooks) local.Hooks {
	inner, letters := h, w.letterTopics()
	h.Missed = w.asOf.seeMiss
	if inner.Row != nil {
		h.Row = func(partition int32, d *state.Decl, key, value []byte, at int64) error {
			w.changed(d, key, value, at)
			return inner.Row(partition, d, key, value, at)
		}
	}
	h.Dropped = func(d drops.Drop, from local.Origin) {
		if w.dropped(d, from); inner.Dropped != nil {
			inner.Dropped(d, from)
		}
	}
	h.Output = func(topic string, r engine.Record) error {
		if slices.Contains(letters, topic) {
			w.countLetter(r.Key, r.Headers, w.side())
		}
		if inner.Output == nil {
			return nil
		}
		return inner.Output(topic, r)
	}
	return h
}
