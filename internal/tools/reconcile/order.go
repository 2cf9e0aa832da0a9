package reconcile

import (
	"hash/crc32"
	"hash/maphash"
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/diff"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
)

// The log does not say in which order partitions were read, and the graph does not say whether a
// function minds. So rows that differ are recomputed in other orders. If one of them changes, the
// function does mind, and no difference in its store or topic counts: the orders are only a sample.
//
// Timers are another matter. Behind a watermark, a record may come before or after a timer that is
// due earlier. There is a first and a last moment for each timer, and an order for each. So only
// the keys that differ between these two are in doubt.
//
// Records that operators have held need two more orders: see released.go.

// live is the order of an application that keeps up with its producers.
func (j *job) live() local.Order {
	o := j.source.Live()
	if j.hadTablesFirst {
		o.Stage = j.backlog().Stage
	}
	return o
}

// eager is live, with the watermarks as early as possible.
func (j *job) eager() local.Order {
	o := j.live()
	o.Disorder, o.IsEager = 0, true
	return o
}

// backlog is the order of one that has the tables first, and whose watermarks lag.
func (f *facts) backlog() local.Order {
	tables := f.tableInputs()
	return local.Order{Stage: func(p local.Partition) int {
		if tables[p.Topic] != nil {
			return -1
		}
		return 0
	}}
}

const mostRotations = 8

// rotations returns orders that read one partition after the other. If there are few partitions,
// each is the first once, and the last once. Any two are read in both orders.
func (v *view) rotations() (all []local.Order) {
	tables := v.tableInputs()
	maps.DeleteFunc(tables, func(_ string, t *tableInput) bool { // the order may matter to a computed table itself
		return !slices.ContainsFunc(t.joins, func(n *graph.Node) bool { return !v.tableOf(n).has(isComputed) })
	})
	streams := slices.DeleteFunc(slices.SortedFunc(maps.Keys(v.Ranges), byName), func(p local.Partition) bool {
		return tables[p.Topic] != nil || v.Ranges[p].From == v.Ranges[p].End
	})
	n := max(2, len(streams))
	for topic := range v.inputs {
		n = max(n, int(v.counts[topic]))
	}
	for i := range min(n, mostRotations) {
		turn := func(at, of int) int { return (at + i*n/min(n, mostRotations)) % of }
		if n > mostRotations && i == 1 {
			turn = func(at, of int) int { return of - 1 - at }
		}
		all = append(all, local.Order{
			Stage: func(p local.Partition) int {
				if at := slices.Index(streams, p); at >= 0 {
					return turn(at, len(streams))
				}
				return -1
			},
			Rank: func(p local.Partition) int {
				topic := int(crc32.ChecksumIEEE([]byte(p.Topic))>>18) * (1 - i%2*2)
				return topic<<16 + turn(int(p.Number), int(v.counts[p.Topic]))
			},
		})
	}
	return all
}

// hasOpenOrder reports whether the order of the partitions may change the rows of a target. The
// last event of a key may come from any task.
func (f *facts) hasOpenOrder(t *target) bool {
	return t.isAsked || f.isRacy(t.upstream) || t.upstream.has(f.followsOthers)
}

// stability is what recomputations in several orders have shown of a target.
type stability struct {
	hasRaces        bool // it follows timers that fire by a watermark
	isInOrder       bool // see view.isInOrder
	hasFixedWindows bool // all orders give a record the same windows
	// changed has the hashes of the keys that have changed, and of their fixed windows. A value is
	// true if that casts doubt on all rows.
	changed map[uint64]bool
	room    int // for hashes; with more, all rows are in doubt
}

func (v *view) newStability(t *target) *stability {
	return &stability{changed: make(map[uint64]bool), room: int(v.Memory/128) / max(1, len(v.targets)),
		isInOrder: v.isInOrder(t),
		hasRaces:  t.upstream.has(func(n *graph.Node) bool { return v.hasTimers[n] && v.isRacy(v.upstream(n)) }),
		hasFixedWindows: t.hasWindows() && !t.upstream.has(func(n *graph.Node) bool {
			return n.IsProcessor || v.StoreOf(n).Layout.Form == state.BySession
		})}
}

var hashSeed = maphash.MakeSeed()

// hashes returns the hash of a row's key, and that of the row. They differ only for fixed windows.
func (s *stability) hashes(r diff.Row) (key, row uint64) {
	if key = maphash.String(hashSeed, text.Plain(r.Key)); !s.hasFixedWindows {
		return key, key
	}
	return key, maphash.Comparable(hashSeed, [2]uint64{key, uint64(r.Start.UnixMilli())})
}

// note notes a row that has changed in an order.
func (s *stability) note(r diff.Row, o local.Order) {
	if s.isInOrder && o.RanksPartitions() {
		return
	}
	if key, row := s.hashes(r); len(s.changed) <= s.room {
		s.changed[row] = s.changed[row] || !s.hasRaces || o.IsLazy
		if key != row {
			s.changed[key] = false
		}
	}
}

// whyUnstable returns the excuse for a row that differs, or nothing. isForAll is set if then no
// difference in the target counts.
func (s *stability) whyUnstable(r diff.Row) (why string, isForAll bool) {
	key, row := s.hashes(r)
	_, hasChanged := s.changed[key]
	switch {
	case len(s.changed) > s.room:
		return tooManyKeys.say(), false
	case s.changed[row]:
		return unstable.say(), true
	case hasChanged && s.hasRaces:
		return timerRace.say(), false
	case hasChanged: // only another window of the key has changed, so other keys still count
		return unstableWindows.say(), false
	}
	return "", false
}

// findUnstable sets the stability of some tallies.
func (j *job) findUnstable(v *view, tallies []*tally) error {
	if len(tallies) == 0 {
		return nil
	}
	// Even without a race, a second run finds functions that read a clock or draw lots.
	orders := []local.Order{j.live(), j.backlog()}
	if slices.ContainsFunc(tallies, func(t *tally) bool { return j.hasOpenOrder(t.target) }) {
		orders = append(orders, v.rotations()...)
	}
	if slices.ContainsFunc(tallies, func(t *tally) bool { return t.upstream.has(isOnCommit) }) {
		each := j.live()
		each.MergesNothing = true
		orders = append(orders, each)
	}
	if slices.ContainsFunc(tallies, func(t *tally) bool { return t.hasRaces }) {
		orders[0].Disorder = 0
		for i := range orders {
			orders[i].IsLazy = true
		}
		orders = append(orders, j.live(), j.eager())
	}
	if !slices.ContainsFunc(tallies, func(t *tally) bool { return !t.isInOrder }) {
		orders = slices.DeleteFunc(orders, func(o local.Order) bool { return o.RanksPartitions() })
	}
	if slices.ContainsFunc(tallies, func(t *tally) bool { return t.isInOrder }) {
		orders = append(orders, orders[0]) // their second run
	}
	var first *ledger
	for _, o := range orders {
		var err error
		first, err = j.tryOrder(v, o, []local.Goal{j.lastGoal(v)}, tallies, first)
		if err != nil {
			return err
		}
	}
	if err := first.Discard(); err != nil {
		return err
	}
	return j.tryTurns(v, tallies)
}

// tryOrder recomputes some targets from goal to goal, and marks the keys whose rows are not those
// of first. It uses first up, and returns a copy. If first is nil, it returns its own rows.
func (j *job) tryOrder(v *view, o local.Order, goals []local.Goal, tallies []*tally, first *ledger) (
	_ *ledger, err error) {
	next, err := j.newLedger()
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			next.Discard()
		}
	}()
	l, s := next, want
	if first != nil {
		l, s = first, got
		defer first.Discard()
	}
	byNumber := make([]*tally, len(j.targets))
	for _, t := range tallies {
		byNumber[t.number] = t
	}
	keeps := j.keeps()
	hooks, err := j.recomputed(func(t *target, partition int32, key, value []byte, at int64) error {
		if byNumber[t.number] == nil {
			return nil
		}
		return l.take(t, s, partition, key, value, at, keeps)
	})
	if err == nil {
		err = j.replay(v, o, hooks, nil, func(r *recompute.Run) error {
			for _, goal := range goals {
				if err := r.Advance(goal); err != nil {
					return err
				}
			}
			return nil
		})
	}
	if err != nil || first == nil {
		return next, err
	}
	return next, j.walk(first, func(g *group) error {
		t := byNumber[g.target()]
		if _, rest := g.match(false, t.same); len(rest) > 0 && !g.isCut {
			t.note(t.row(g.id()), o)
		}
		return next.putAll(t.target, g, want)
	})
}
