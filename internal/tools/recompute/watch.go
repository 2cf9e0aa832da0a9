package recompute

import (
	"cmp"
	"hash/maphash"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/processor"
)

// This file finds the causes that only a run shows.

// Hooks and offsets have the reasons of drops as plain strings.
const (
	reasonAhead    = string(processor.Ahead)
	reasonExpired  = string(processor.Expired)
	reasonLate     = string(processor.Late)
	reasonNoRow    = string(processor.NoRow)
	reasonRowNewer = string(processor.RowNewer)
	reasonSkipped  = string(processor.Skipped)
)

// watch is what a Reach has seen of its run.
type watch struct {
	drops    map[string]*nodeDrops // by the name of the node
	sessions map[*state.Decl]*cutSessions
}

// nodeDrops counts the records that a node has dropped.
type nodeDrops struct {
	byReason map[string]int64
	lastMiss int64 // the latest event time of a record that has found no row
	// hasLateReplay is set if one was too late for the node in the place of its replay.
	hasLateReplay bool
}

// Watch adds the Reach to the hooks of a pass. A Reach watches only one pass.
func (r *Reach) Watch(pass *Pass) {
	r.watchInputs(pass)
	r.Inputs.Watch(pass)
	r.watchDrops(&pass.Hooks)
	r.watchLateReplays(&pass.Hooks)
	r.watchSessions(&pass.Hooks)
}

func (r *Reach) watchInputs(pass *Pass) {
	watchesReplays := make(map[string]bool)
	for _, c := range r.causes {
		switch c.Kind {
		case Compaction:
			r.watchGaps(c.Topic, r.newThinning(c).see)
		case Replay:
			watchesReplays[c.Topic] = true
		}
	}
	inner := pass.Fetched
	pass.Fetched = func(p local.Partition, recs []engine.Record) {
		for i := 0; watchesReplays[p.Topic] && i < len(recs); i++ {
			if r.job.IsUnmatchedCopy(p, &recs[i]) {
				r.FindReplay(p.Topic)
			}
		}
		if inner != nil {
			inner(p, recs)
		}
	}
}

// FindReplay finds the cause Replay in an input, also for a copy that the run does not get to.
func (r *Reach) FindReplay(topic string) {
	l := doubted
	l.keepsLast = true
	for _, c := range r.causes {
		if c.Kind == Replay && c.Topic == topic {
			c.find(l)
		}
	}
}

// thinning finds the time up to which compaction may have removed records of a topic.
//
// A removed record is older than the record after its gap. The row of a joined table is missing for
// longer: until the next record of its key. Compaction removes the oldest records of a key first,
// so that is the first record of the key after a gap.
type thinning struct {
	cause  *Cause
	timeOf func(*engine.Record) int64
	// keys has hashes of the keys after the gaps, as long as there is room. It is nil for a stream.
	keys map[uint64]struct{}
	room int
	seed maphash.Seed
	// sparedFrom is the time from which on min.compaction.lag.ms keeps all records.
	sparedFrom int64
	before     int64
}

func (r *Reach) newThinning(c *Cause) *thinning {
	j := r.job
	t := &thinning{cause: c, sparedFrom: engine.Never, timeOf: func(rec *engine.Record) int64 { return rec.Time }}
	if r.Input[c.Node].HasOwnTime {
		topic, _ := r.catalog.Topic(c.Topic)
		t.timeOf = func(rec *engine.Record) int64 {
			at, err := topic.EventTime(rec)
			if err != nil {
				return rec.Time
			}
			return at
		}
	}
	if r.isJoined(c.Node) {
		t.keys, t.room, t.seed = make(map[uint64]struct{}), int(j.Memory/256)/len(j.Inputs), maphash.MakeSeed()
	}
	if lag := j.Settings(c.Topic).CompactionLagMs.Or(0); lag > 0 {
		t.sparedFrom = j.wall.Load() - lag
	}
	return t
}

// see sees the records of a partition from its first gap on.
func (t *thinning) see(rec *engine.Record, followsGap bool) {
	isFirst := t.addKey(rec.Key)
	if !followsGap && !isFirst {
		return
	}
	if followsGap && rec.Time > t.sparedFrom { // the setting is newer than the compaction
		t.sparedFrom = engine.Never
	}
	t.before = max(t.before, t.timeOf(rec)+1, 1)
	l := lackBefore(Bound{From: min(t.before, t.sparedFrom)})
	l.keepsLast = true
	if t.keys == nil {
		l.atMost = engine.Never
	}
	t.cause.find(l)
}

// addKey reports whether a joined table may not have had a key since its first gap.
func (t *thinning) addKey(key []byte) bool {
	if t.keys == nil {
		return false
	}
	hash := maphash.Bytes(t.seed, key)
	_, isKnown := t.keys[hash]
	if !isKnown && len(t.keys) < t.room {
		t.keys[hash] = struct{}{}
	}
	return !isKnown
}

func (r *Reach) watchDrops(h *local.Hooks) {
	r.drops = make(map[string]*nodeDrops)
	for _, n := range r.nodes {
		r.drops[n.Name] = &nodeDrops{byReason: make(map[string]int64)}
	}
	inner := h.Dropped
	h.Dropped = func(d drops.Drop, from local.Origin) {
		if all := r.drops[d.Node]; all != nil {
			all.byReason[d.Reason]++
			if d.Reason == reasonNoRow || d.Reason == reasonRowNewer {
				all.lastMiss = max(all.lastMiss, d.Time)
			}
		}
		if inner != nil {
			inner(d, from)
		}
	}
}

// Dropped returns how many records the run has dropped, by operator and reason.
func (r *Reach) Dropped() map[string]map[string]int64 {
	all := make(map[string]map[string]int64)
	for _, n := range r.nodes {
		for reason, count := range r.drops[n.Name].byReason {
			if all[n.Label()] == nil {
				all[n.Label()] = make(map[string]int64)
			}
			all[n.Label()][reason] += count
		}
	}
	return all
}

// Conclude looks for records that only the application or only the run has dropped. The run must
// have advanced to the position.
func (r *Reach) Conclude(run *Run, at Position) {
	lost := r.lost(at)
	for _, topic := range r.job.LackedCopies() {
		if n := r.job.Inputs[topic].Node; slices.Contains(r.nodes, n) {
			r.add(Replay, n, "records were replayed to %s during the run or after its savepoint, or without ordering",
				topic).find(doubted)
		}
	}
	for _, n := range r.nodes {
		if r.drops[n.Name].hasLateReplay {
			r.add(Replay, n, "a replayed record is too late for operator %q", n.Label()).find(doubted)
		}
	}
	for _, c := range r.causes {
		n := c.Node
		switch c.Kind {
		case Failure:
			hasMoreFailures := r.drops[n.Name].byReason[reasonSkipped] > lost[reasonSkipped]
			if hasMoreFailures && Stops(cmp.Or(n.OnError, r.job.Env.OnProcess)) {
				c.find(doubted)
			}
		case NoLongerAhead:
			if r.mayHaveTakenAhead(r.Sub[n], run, at) || r.hasMoreAhead(n, at) {
				c.find(doubted)
			}
		case FewerRows:
			r.concludeJoin(c, run, at)
		}
	}
}

func (r *Reach) concludeJoin(c *Cause, run *Run, at Position) {
	n, table := c.Node, r.tableOf(c.Node)
	var lacksRowsBefore int64
	for _, l := range r.Of(n) {
		if (l.Kind == Retention || l.Kind == Compaction) && slices.Contains(table, l.Node) {
			lacksRowsBefore = max(lacksRowsBefore, l.Times.From)
		}
	}
	// Rows are gone, and more records miss them. So their results are known to be partial.
	if before := min(lacksRowsBefore, r.excessMissesBefore(n, run, at)); before > 0 {
		b := Bound{before, before}
		if last := r.drops[n.Name].lastMiss; last >= lacksRowsBefore && last > lastMissIn(at) {
			b.From = engine.Never // only the run has missed that row, and no removed record explains it
		}
		c.find(lackBefore(b))
		return
	}
	// The log does not show that a row was there before an older record arrived. A new join has no
	// total to compare with.
	hasHistory := func(m *graph.Node) bool {
		return m.WrittenStore != "" && slices.Contains(r.nodes, m) && r.job.SinceOf(m, at) < 0
	}
	hasMoreMisses := r.drops[n.Name].byReason[reasonNoRow] > r.lost(at)[reasonNoRow]
	if hasMoreMisses && slices.ContainsFunc(r.Downstream(nil, n), hasHistory) {
		c.find(doubted)
	}
}

// lastMissIn returns when a record last found no row in the application, by the wall clock.
func lastMissIn(at Position) (last int64) {
	for _, c := range at {
		last = max(last, c.Meta.Lost[reasonNoRow].Last, c.Meta.Lost[reasonRowNewer].Last)
	}
	return last
}

// excessMissesBefore returns a time after all records that have found no row at a join, if they are
// more than in the application; else 0. A left join tells no times.
func (r *Reach) excessMissesBefore(join *graph.Node, run *Run, at Position) int64 {
	missesIn := func(m meta.Meta) int64 { return m.Lost[reasonNoRow].Records + m.Lost[reasonRowNewer].Records }
	committed := r.job.Goal(at).Clocks
	var dropped, unjoined int64 // by how many the totals of the run are higher
	for t := range run.Tasks {
		if t.Sub != r.Sub[join] {
			continue
		}
		own := MetadataOf(t)
		excess := func(count func(meta.Meta) int64) int64 {
			return max(totalIn(own, count)-totalIn(committed[t.ID], count), 0)
		}
		dropped += excess(missesIn)
		unjoined += excess(func(m meta.Meta) int64 { return m.Unjoined })
	}
	switch last := r.drops[join.Name].lastMiss; {
	case dropped > 0 && last > 0:
		return last + 1
	case unjoined > 0 && last == 0:
		return engine.Never
	}
	return 0
}

// mayHaveTakenAhead reports whether the run may have processed a record that MaxAhead has dropped
// in a sub-topology of the application.
func (r *Reach) mayHaveTakenAhead(sub *graph.Sub, run *Run, at Position) bool {
	count := func(m meta.Meta) int64 { return m.Lost[reasonAhead].Records }
	committed := r.job.Goal(at).Clocks
	for t := range run.Tasks {
		if t.Sub != sub {
			continue
		}
		own := MetadataOf(t)
		if totalIn(committed[t.ID], count) <= totalIn(own, count) {
			continue
		}
		// The application's total also counts records that retention has removed. One such record
		// would otherwise block all later repairs.
		lastDrop := totalIn(committed[t.ID], func(m meta.Meta) int64 { return m.Lost[reasonAhead].Last })
		cut, isCut := r.cuts[t.ID]
		isBeforeCut := lastDrop < cut-r.job.Env.MaxAhead
		newest := totalIn(own, func(m meta.Meta) int64 { return m.PartitionTime })
		hasNoSuchRecord := totalIn(own, count) == 0 && newest < lastDrop
		isRemoved := isBeforeCut || hasNoSuchRecord
		if !isCut || !isRemoved {
			return true
		}
	}
	return false
}

// hasMoreAhead reports whether the run has taken a date of a source for wrong that the application
// has accepted. Live, the records behind it had not come yet.
func (r *Reach) hasMoreAhead(source *graph.Node, at Position) bool {
	own, lost := r.drops[source.Name].byReason[reasonAhead], r.lost(at)
	return r.Input[source].DropsWrongDates && own > lost[reasonAhead]+lost[meta.Redated]
}

// MetadataOf returns what a task of a run would commit, by input.
func MetadataOf(t *local.Task) (all []meta.Meta) {
	for _, o := range t.Offsets() {
		m, _ := meta.DecodeMeta(o.Metadata) // the task has just encoded it
		all = append(all, m)
	}
	return all
}

// totalIn returns a total of a task, which any of its offsets may have.
func totalIn(offsets []meta.Meta, count func(meta.Meta) int64) (total int64) {
	for _, m := range offsets {
		total = max(total, count(m))
	}
	return total
}
