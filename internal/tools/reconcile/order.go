package reconcile

import (
	"encoding/json/jsontext"
	"fmt"
	"hash/crc32"
	"hash/maphash"
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/text"
)

// The log does not say in which order partitions were read, and the graph does not say whether a
// function minds. So rows that differ are recomputed in other orders. If any row of one of their
// keys changes, no difference in its store or topic counts.

// live is the order of an application that keeps up with its producers.
func (j *job) live() (o local.Order) {
	for _, n := range j.Nodes {
		if grace, ok := j.graceOf(n); ok && j.isRacy(j.upstream(n)) && (o.Disorder == 0 || grace < o.Disorder) {
			o.Disorder = grace + 1
		}
	}
	return o
}

// backlog is the order of one that has the tables first, and whose watermarks lag.
func (j *job) backlog() local.Order {
	tables := j.tableInputs()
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
func (j *job) rotations(v *view) (all []local.Order, areFew bool) {
	tables := j.tableInputs()
	streams := slices.DeleteFunc(slices.SortedFunc(maps.Keys(v.ranges), byName), func(p local.Partition) bool {
		return tables[p.Topic] != nil || v.ranges[p].From == v.ranges[p].End
	})
	n := max(2, len(streams))
	for topic := range j.inputs {
		n = max(n, int(j.c.Topics.Count(topic)))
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
				return topic<<16 + turn(int(p.Number), int(j.c.Topics.Count(p.Topic)))
			},
		})
	}
	return all, n <= mostRotations
}

// mostEager is before how many records an order may bring the watermarks up to date. That is slow.
const mostEager = 50_000

// hasOpenOrder reports whether the order of the partitions may change the rows of a target.
func (j *job) hasOpenOrder(t *target) bool {
	return j.isRacy(t.upstream) || t.upstream.has(j.followsOthers)
}

// racingTimers returns a processor before a target whose timers fire by a watermark, or nil. A
// record may come before or after a timer that is earlier.
func (j *job) racingTimers(v *view, t *target) *graph.Node {
	i := slices.IndexFunc(j.Nodes, func(n *graph.Node) bool {
		return t.upstream[n] && v.hasTimers[n] && j.isRacy(j.upstream(n))
	})
	if i < 0 {
		return nil
	}
	return j.Nodes[i]
}

// confirm takes back the differences that depend on the order.
func (j *job) confirm(v *view, tallies []*tally) error {
	tallies = slices.DeleteFunc(slices.Clone(tallies), func(t *tally) bool { return len(t.suspects) == 0 })
	err := j.findUnstable(v, tallies)
	for _, t := range tallies {
		for bucket := range t.suspects {
			if why := t.whyUnstable(bucket); why != "" {
				t.Distrust(why)
				break
			}
		}
	}
	return err
}

// stability is what recomputations in several orders have shown of a target.
type stability struct {
	unstable map[uint16]bool // buckets
	untested string          // why the orders show too little
}

func (s *stability) whyUnstable(bucket uint16) string {
	if s.unstable[bucket] {
		return "two recomputations disagree: the rows depend on the order in which partitions are read, " +
			"or on more than the input"
	}
	return s.untested
}

// findUnstable sets the stability of some tallies.
func (j *job) findUnstable(v *view, tallies []*tally) error {
	if len(tallies) == 0 {
		return nil
	}
	// Even without a race, a second run finds functions that read a clock or draw lots.
	orders := []local.Order{j.live(), j.backlog()}
	if slices.ContainsFunc(tallies, func(t *tally) bool { return j.hasOpenOrder(t.target) }) {
		rotations, isComplete := j.rotations(v)
		for _, t := range tallies {
			n := j.racingTimers(v, t.target)
			if n != nil && (!isComplete || v.records > mostEager) {
				t.untested = fmt.Sprintf("when the timers of %q fire depends on the order in which partitions are read, "+
					"and the input is too large to try that; compare a shorter stretch of it with reconcile --start", n.Name)
			}
			for i := 0; n != nil && t.untested == "" && i < len(rotations); i++ {
				rotations[i].Eager = mostEager
			}
		}
		orders = append(orders, rotations...)
	}
	var first *ledger
	for _, o := range orders {
		var err error
		if first, err = j.tryOrder(v, o, tallies, first); err != nil {
			return err
		}
	}
	return first.Discard()
}

var bucketSeed = maphash.MakeSeed()

// bucketOf spreads keys over buckets, so that a set of any number of them fits into memory.
func bucketOf(key jsontext.Value) uint16 { return uint16(maphash.String(bucketSeed, text.Plain(key))) }

// tryOrder recomputes some targets, and marks the keys whose rows are not those of first. It uses
// first up, and returns a copy. If first is nil, it returns its own rows.
func (j *job) tryOrder(v *view, o local.Order, tallies []*tally, first *ledger) (_ *ledger, err error) {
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
		err = j.replay(v, o, hooks, nil, func(r *local.Replay) error { return r.Advance(j.lastGoal(v)) })
	}
	if err != nil || first == nil {
		return next, err
	}
	return next, first.groups(j.ctx, func(g *group) error {
		t := byNumber[g.target()]
		for _, c := range g.cells[want] {
			if err := next.put(t.target, want, g.id(), c.place, c.value); err != nil {
				return err
			}
		}
		if _, rest := g.match(false, t.same); len(rest) > 0 {
			t.unstable[bucketOf(t.row(g.id()).Key)] = true
		}
		return nil
	})
}
