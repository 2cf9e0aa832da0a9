package operator

import (
	"fmt"
	"math"
	"reflect"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/codec/deep"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state/rows"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
)

// Sequence returns the function that looks for a pattern in the records of each key; Pattern of
// package topology has the rules. name is the name of the store, which SequenceStore declared, and
// of the operator's stream time.
func Sequence[K comparable, V, R any](
	t *engine.Context, n *graph.Node, name string, p *Pattern[V], key serde.Serde[K], value serde.Serde[V],
	f func(K, Match[V]) R, next engine.Receive[K, R],
) (engine.Receive[K, V], error) {
	states, err := Store[store.KeyValue[sequenceRow[K], sequenceState]](t, name)
	if err != nil {
		return nil, err
	}
	table := t.Stores().Named(name).(*rows.Table)
	s := &sequence[K, V, R]{
		Pattern: p, task: t, node: n, rows: states, keys: sequenceRows[K]{key}, table: table,
		due:   rows.NewQueue(table, appendDueHead(nil, 0)),
		clock: t.Clocks().Time(name, ""), in: newInputFilter[K, V](t, n), late: t.Drops().Of(n, string(processor.Late)),
		overflow: t.Drops().Of(n, string(processor.Overflow)), last: len(p.Steps) - 1,
	}
	s.f, s.receiver = f, next
	s.isMutable = !deep.IsShareable(reflect.TypeFor[V]())
	if p.Overlap {
		s.watch = newReuseWatch[V](t, n)
	}
	s.serde, s.width = value, len(p.Steps)
	s.null, _ = value.(serde.Nullable[V])
	s.broken = func(err error) { fatalUnreadable(t, name, fmt.Sprint(s.key), err) }
	s.runProcess = guarded(t, n, s.processRecord)
	s.sendDueMatch = guarded(t, n, func() { s.results = append(s.results, s.f(s.key, s.match(s.dueMatch))) })
	s.strict = make([]bool, len(p.Steps))
	for i, step := range p.Steps {
		s.strict[i] = step.Strict && step.Repeats
		for j := i + 1; j <= s.last; j++ {
			s.strict[i] = s.strict[i] || p.Steps[j].Strict
			if !p.Steps[j].Optional {
				break
			}
		}
	}
	first := func() int64 { at, _ := s.due.First(); return at }
	item := clocks.Item{Node: n, Time: s.clock, Due: func() int64 { return span.Add(first(), 1) }, Run: s.endDue}
	if p.Not.Is != nil { // else a deadline sends nothing
		item.Hold, item.Last, item.Waits = first, s.lastDue, p.Within
	}
	s.work = t.Clocks().AddItem(item)
	t.Stores().Edits().OnErased(s.due.Reset)
	return s.receive, nil
}

// sequence is the state of Sequence in one task.
type sequence[K comparable, V, R any] struct {
	*Pattern[V]
	partials[V] // partial matches of key
	sequenceRecord[K, V]
	sequenceOutput[K, V, R]
	task       *engine.Context
	node       *graph.Node
	rows       store.KeyValue[sequenceRow[K], sequenceState]
	keys       sequenceRows[K]
	table      *rows.Table // of rows
	due        *rows.Queue // its dueRows
	nameBuf    []byte
	clock      *clocks.Clock
	work       *clocks.Item
	in         *inputFilter[V]
	late       *drops.Counter
	overflow   *drops.Counter
	runProcess func(*engine.Rec) bool // calls processRecord in a guard
	last       int                    // index of the last step
	strict     []bool                 // by step: a Strict step may take the next record
}

// sequenceRecord is the record that is being processed, with the state of its key.
type sequenceRecord[K comparable, V any] struct {
	key       K
	value     V
	time      int64
	isStored  bool  // the store has the key
	evictedAt int64 // first time of a partial match that evictOldest has ended; -1 if there is none
	// needsRoom is set if the record was left alone, because its key has MaxPartial partial matches
	// and the time of one is over for the record.
	needsRoom bool
	buf       []byte
}

// sequenceOutput turns matches into results, and sends them.
type sequenceOutput[K comparable, V, R any] struct {
	f            func(K, Match[V]) R
	receiver     engine.Receive[K, R]
	sendDueMatch func(*engine.Rec) bool // calls f in a guard, for the partial match with the index dueMatch
	dueMatch     int
	results      []R
	isMutable    bool
	watch        *ValueWatch // overlapping matches share the current record; may be nil
}

func (s *sequence[K, V, R]) receive(r *engine.Rec, k K, v V) {
	if s.in.reject(r, v) {
		return
	}
	if s.deadline(r.Time) < s.clock.Now() {
		s.late.Drop(r)
		return
	}
	if s.clock.Observe(r.Time) {
		s.endDue(r)
	}
	if s.work.HasYielded() && !s.endDueOf(r, k) {
		return
	}
	s.key, s.value, s.time, s.evictedAt = k, v, r.Time, -1
	ok := s.runProcess(r)
	for ; ok && s.needsRoom; ok = s.runProcess(r) {
		s.endDueRow(r, sequenceRow[K]{dueRow, s.dueAt, k}, s.dueName(s.dueAt, k))
		s.key, s.value, s.time = k, v, r.Time
	}
	var none V
	s.value = none
	if !ok {
		s.dropResults()
		return
	}
	if s.evictedAt >= 0 {
		previous := *r
		*r = engine.Rec{Time: s.evictedAt, Input: -1}
		s.overflow.Drop(r)
		*r = previous
	}
	s.send(r, k)
}

// dropResults discards the results.
func (s *sequence[K, V, R]) dropResults() {
	clear(s.results)
	s.results = s.results[:0]
}

// send sends the results.
func (s *sequence[K, V, R]) send(r *engine.Rec, k K) {
	for _, x := range s.results {
		s.receiver(r, k, x)
	}
	s.dropResults()
}

// deadline returns the last time at which a match that began at first can take a record.
func (s *sequence[K, V, R]) deadline(first int64) int64 { return span.Add(first, s.Within) }

// isInReach reports whether the record is within the time of a partial match. Behind a watermark it
// may be far from it, in both directions. It then leaves the match to the records that are not.
func (s *sequence[K, V, R]) isInReach(p *partial) bool {
	return s.time <= s.deadline(p.first) && max(p.first, p.last) <= s.deadline(s.time)
}

// isOver reports whether the time of a partial match ends before the record.
func (s *sequence[K, V, R]) isOver(p partial) bool { return s.deadline(p.first) < s.time }

// load reads the partial matches of s.key.
func (s *sequence[K, V, R]) load() {
	var b sequenceState
	if b, s.isStored = s.rows.Get(sequenceRow[K]{key: s.key}); !s.isStored {
		s.reset()
		return
	}
	if err := s.decode(b); err != nil {
		s.broken(err)
	}
}

// processRecord gives the record to the partial matches of its key, oldest first. Then the record
// may begin a new one.
func (s *sequence[K, V, R]) processRecord() {
	s.load()
	// With Not, an early end would be a match, which a record of a slower partition may yet forbid.
	s.needsRoom = s.Not.Is == nil && len(s.parts) >= s.MaxPartial && slices.ContainsFunc(s.parts, s.isOver) &&
		s.matches(&s.Steps[0].Test, -1)
	if s.needsRoom {
		return
	}
	changed, ended, place := false, false, int32(-1)
	take := func(i, step int) {
		if place < 0 {
			place = s.add(s.value)
			s.partials.next++
		}
		p := &s.parts[i]
		if step != p.step {
			p.step, p.count = step, 0
		}
		p.count = min(p.count+1, s.Steps[step].Times)
		p.limit, p.gap, p.end, p.last = len(s.Steps)+1, false, s.partials.next-1, s.time
		s.refs[i*s.width+step] = place
		changed = true
		if step < s.last || p.count < s.Steps[step].Times || s.Not.Is != nil {
			return
		}
		p.dead = true
		var fingerprint uint64
		checkReuse(s.watch, &fingerprint, s.recs[place].value)
		s.results = append(s.results, s.f(s.key, s.match(i)))
		checkReuse(s.watch, &fingerprint, s.recs[place].value)
		if ended = !s.Overlap; ended {
			for j := range s.parts {
				s.parts[j].dead = s.parts[j].dead || s.isInReach(&s.parts[j])
			}
		}
	}
	for i := 0; i < len(s.parts) && !ended; i++ {
		if !s.isInReach(&s.parts[i]) {
			continue
		}
		if step := s.nextStep(i); step >= 0 {
			take(i, step)
		} else if s.skipRecord(i) {
			changed = true
		}
	}
	if first := &s.Steps[0]; !ended && s.matches(&first.Test, -1) {
		s.evictOldest()
		s.parts = append(s.parts, partial{begin: s.partials.next, first: s.time})
		for range s.width {
			s.refs = append(s.refs, -1)
		}
		if place >= 0 {
			s.parts[len(s.parts)-1].begin = s.partials.next - 1
		}
		take(len(s.parts)-1, 0)
	}
	if changed {
		s.save(s.time, false)
	}
}

// nextStep returns the step at which a partial match takes the record; -1 if it does not take it.
func (s *sequence[K, V, R]) nextStep(i int) int {
	p := s.parts[i]
	now := &s.Steps[p.step]
	full := p.count >= now.Times
	if full {
		for j := p.step + 1; j <= s.last && j < p.limit; j++ {
			if step := &s.Steps[j]; !(step.Strict && p.gap) && s.matches(&step.Test, i) {
				return j
			}
			if !s.Steps[j].Optional {
				break
			}
		}
	}
	if !(now.Strict && p.gap) && (!full || now.Repeats) && s.matches(&now.Test, i) {
		return p.step
	}
	return -1
}

// skipRecord updates a partial match that does not take the record. It reports whether the match
// has changed.
func (s *sequence[K, V, R]) skipRecord(i int) (changed bool) {
	p := &s.parts[i]
	if p.count < s.Steps[p.step].Times {
		if s.Steps[p.step].Strict {
			p.dead = true
		}
		return p.dead
	}
	if s.strict[p.step] && !p.gap {
		p.gap, changed = true, true
	}
	open := false
	for j := p.step + 1; j <= s.last+1 && j < p.limit; j++ {
		not := &s.Not
		if j <= s.last {
			not = &s.Steps[j].Not
		}
		if not.Is != nil && s.matches(not, i) {
			p.limit, changed = j, true
			break
		}
		if j > s.last {
			open = true
			break
		}
		open = open || !s.Steps[j].Strict
		if !s.Steps[j].Optional {
			break
		}
	}
	if !open {
		p.dead = true
	}
	return changed || p.dead
}

// matches reports whether the record passes a test, given the records that a partial match has
// taken. part is -1 for a match that has none yet.
func (s *sequence[K, V, R]) matches(t *Test[V], part int) bool {
	if !t.Is(s.value) {
		return false
	}
	if len(t.Where) == 0 {
		return true
	}
	var soFar Match[V]
	if part >= 0 {
		p := &s.parts[part]
		soFar = Match[V]{steps: s.Steps, live: &s.partials, part: part, first: p.first, last: p.last}
	}
	for _, fits := range t.Where {
		if !fits(soFar, s.value) {
			return false
		}
	}
	return true
}

// match returns a copy of a partial match that stays valid when the partial match changes.
func (s *sequence[K, V, R]) match(part int) Match[V] {
	p := &s.parts[part]
	m := Match[V]{steps: s.Steps, values: make([]V, s.width), taken: make([]bool, s.width), first: p.first, last: p.last}
	for i := range s.width {
		if s.ref(part, i) >= 0 {
			m.values[i], m.taken[i] = s.partials.at(part, i), true
			if r := &s.recs[s.ref(part, i)]; s.isMutable && r.raw != nil {
				r.decoded = false // the function may change the value, so another match decodes its own
			}
		}
	}
	return m
}

// evictOldest ends the oldest partial match if the key has MaxPartial of them.
func (s *sequence[K, V, R]) evictOldest() {
	alive, oldest := 0, -1
	for i := range s.parts {
		if !s.parts[i].dead {
			if alive++; oldest < 0 {
				oldest = i
			}
		}
	}
	if alive >= s.MaxPartial {
		s.parts[oldest].dead = true
		s.evictedAt = s.parts[oldest].first
	}
}

// save writes the partial matches of s.key and its dueRow. dueRowDeleted reports that the old
// dueRow has already been deleted.
func (s *sequence[K, V, R]) save(at int64, dueRowDeleted bool) {
	due, alive := int64(math.MaxInt64), false
	for i := range s.parts {
		if p := &s.parts[i]; !p.dead {
			due, alive = min(due, s.deadline(p.first)), true
		}
	}
	previous := s.dueAt
	if !alive {
		if s.isStored {
			s.rows.Delete(sequenceRow[K]{key: s.key})
			if !dueRowDeleted {
				s.deleteDue(s.dueName(previous, s.key))
			}
		}
		return
	}
	// A dueRow may be earlier than necessary. Then endDueKey writes a new one when the time comes.
	list := !s.isStored || dueRowDeleted || due < previous
	if list {
		s.dueAt = due
	}
	b, err := s.encode(s.buf[:0])
	if err != nil {
		current.Throw(err)
	}
	s.buf = b
	if list {
		s.due.Set(s.dueName(due, s.key), []byte{}, at)
	}
	// The new dueRow is written first, and the old one is deleted last. If the store refuses the
	// partial matches, there is one dueRow too many, which does no harm.
	s.rows.PutAt(sequenceRow[K]{key: s.key}, b, time.UnixMilli(at))
	if list && s.isStored && !dueRowDeleted {
		s.deleteDue(s.dueName(previous, s.key))
	}
}

// dueName returns the name of a dueRow. The next call overwrites it.
func (s *sequence[K, V, R]) dueName(due int64, k K) []byte {
	b, err := s.keys.Encode(s.nameBuf[:0], sequenceRow[K]{dueRow, due, k})
	if !s.table.TakesKey(b, err) {
		s.table.RefuseKey(k, b, err)
	}
	s.nameBuf = b
	return b
}

func (s *sequence[K, V, R]) deleteDue(name []byte) { s.due.Set(name, nil, s.table.Env().Now()) }

// endDue ends the partial matches whose time is over, ordered by time, then by encoded key, then by
// their beginning.
func (s *sequence[K, V, R]) endDue(r *engine.Rec) {
	for at, name := s.due.First(); at < s.clock.Now() && !s.work.Yield(); at, name = s.due.First() {
		row, err := s.keys.Decode(name)
		if err != nil {
			s.table.Fail("decode key %x: %w", name, err)
		}
		s.endDueRow(r, row, name)
	}
}

// endDueRow is endDueKey in the context of a timer.
func (s *sequence[K, V, R]) endDueRow(r *engine.Rec, row sequenceRow[K], name []byte) {
	previous := *r
	*r = engine.Rec{Time: row.due, Input: -1}
	s.endDueKey(r, row, name)
	*r = previous // not deferred: the error of a panic must not name the present record
}

// endDueOf ends the partial matches of a key whose time is over, while endDue is paused. It returns
// false if the record has failed.
func (s *sequence[K, V, R]) endDueOf(r *engine.Rec, k K) bool {
	if s.key = k; !guarded(s.task, s.node, s.load)(r) {
		return false
	}
	switch {
	case !s.isStored || s.dueAt >= s.clock.Now():
	case s.Not.Is != nil:
		s.work.Finish() // the results are ordered by time
	default:
		s.endDueRow(r, sequenceRow[K]{dueRow, s.dueAt, k}, s.dueName(s.dueAt, k))
	}
	return true
}

// endDueKey ends the partial matches of a key when its dueRow is due.
func (s *sequence[K, V, R]) endDueKey(r *engine.Rec, row sequenceRow[K], name []byte) {
	s.task.Current().SetNode(s.node)
	s.key = row.key
	s.deleteDue(name)
	if s.load(); !s.isStored || s.dueAt != row.due {
		return
	}
	upTo := max(s.clock.Now()-1, row.due)
	if s.Not.Is != nil {
		upTo = row.due // results are ordered by time, and other keys may come before this key's later matches
	}
	for i := range s.parts {
		p := &s.parts[i]
		if p.dead || s.deadline(p.first) > upTo {
			continue
		}
		p.dead = true
		if s.Not.Is == nil || p.step < s.last || p.count < s.Steps[s.last].Times {
			continue
		}
		s.dueMatch = i
		s.sendDueMatch(r)
		for j := range s.parts {
			if !s.Overlap && s.parts[j].begin <= p.end && s.parts[j].first <= s.deadline(p.first) {
				s.parts[j].dead = true
			}
		}
	}
	s.save(row.due, true)
	s.send(r, row.key)
}
