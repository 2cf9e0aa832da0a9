package reconcile

import (
	"hash/crc32"
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/local"
)

// The log does not say in which order partitions were read, and the graph does not say whether a
// function minds. So rows that differ are recomputed in other orders. If one of them changes, no
// difference in its store or topic counts.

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
func (j *job) rotations(v *view) (all []local.Order) {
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
	return all
}

// confirm takes back the differences that depend on the order.
func (j *job) confirm(v *view, tallies []*tally) error {
	for i, o := range append([]local.Order{j.backlog()}, j.rotations(v)...) {
		// Even without a race, one more run finds functions that read a clock or draw lots.
		if !slices.ContainsFunc(tallies, func(t *tally) bool {
			return len(t.suspects) > 0 && (i == 0 || j.isRacy(t.upstream))
		}) {
			break
		}
		if err := j.tryOrder(v, o, tallies); err != nil {
			return err
		}
	}
	return nil
}

func (j *job) tryOrder(v *view, o local.Order, tallies []*tally) error {
	l, err := j.newLedger()
	if err != nil {
		return err
	}
	defer l.Discard()
	for _, t := range tallies {
		for id, cells := range t.suspects {
			for _, c := range cells {
				if err := l.put(t.target, got, []byte(id), c.place, c.value); err != nil {
					return err
				}
			}
		}
	}
	hooks, err := j.recomputed(func(t *target, partition int32, key, value []byte, at int64) error {
		id := l.idOf(t, key, at)
		if _, ok := tallies[t.number].suspects[string(id)]; !ok {
			return nil
		}
		return l.put(t, want, id, uint64(partition), value)
	})
	if err != nil {
		return err
	}
	if err := j.replay(v, o, hooks, nil, func(r *local.Replay) error { return r.Advance(j.lastGoal(v)) }); err != nil {
		return err
	}
	return l.groups(j.ctx, func(g *group) error {
		t := tallies[g.target()]
		if _, rest := g.match(t.store != nil, t.same); len(rest) > 0 {
			t.suspects = nil
			t.Distrust("two recomputations disagree: the rows depend on the order in which partitions are read, " +
				"or on more than the input")
		}
		return nil
	})
}
