//go:build scenarios

package catalog

import (
	"fmt"
)

// orderEntries are the operators of one stream that have state.
var orderEntries = []entry{
	{"Stream.Process", oneStream, aStream, rekeys | hasClock, func(s site) any {
		if a := s.alarms(); s.uses("timers") {
			return s.stream().Process(s.id, func() *delayer { return &delayer{a} }, a.due, a.copies).Stream
		} else if s.uses("Every") {
			return s.stream().Process(s.id, func() *sweeper { return &sweeper{a} }, a.copies).Stream
		}
		newKeeper, stores := s.keeper()
		return s.stream().Process(s.id, newKeeper, stores...).Stream
	}, process},
	{"Stream.ProcessValues", oneStream, aStream, hasClock, func(s site) any {
		switch a := s.alarms(); {
		case s.uses("time-outs"):
			return s.timeOuts()
		case s.uses("store with a TTL"):
			return s.recaller()
		case s.uses("wall timers"):
			return s.stream().ProcessValues(s.id, func() *wallDelayer { return &wallDelayer{a} }, a.due, a.copies).Stream
		case s.uses("timers"):
			return s.stream().ProcessValues(s.id, func() *keyedDelayer { return &keyedDelayer{a} }, a.due, a.copies).Stream
		}
		return s.stream().ProcessValues(s.id, s.relay).Stream
	}, process},
	{"Processed.Output", oneStream, aStream, rekeys | hasClock, func(s site) any {
		return s.stream().ProcessValues(s.id, s.relay).Output(side)
	}, filter},
	{"Stream.ToTable", oneStream, aTable, needsKey | bounded, func(s site) any {
		return s.stream().ToTable(s.id, s.bound(), s.state()...)
	}, toTable},
	{"Stream.InOrder", oneStream, aStream, needsKey | hasClock | holds | sorts, func(s site) any {
		return s.stream().InOrder(s.id, ms(s.grace))
	}, inOrder},
	{"Stream.Deduplicate", oneStream, aStream, needsKey | hasClock, func(s site) any {
		return s.stream().Deduplicate(s.id, ms(s.horizon()), idOf, s.state()...)
	}, deduplicate},
	{"Stream.Sequence", oneStream, aStream, needsKey | hasClock, func(s site) any {
		return s.stream().Sequence(s.id, s.pattern(), matched, s.state()...)
	}, sequence},
}

// horizon is the span of an operator that has no grace beside it.
func (n *node) horizon() int64 { return max(n.span, n.grace) }

// keepLast is the model of a table that has the last record of each key.
func (b *batch) keepLast(records []rec, isOrdered bool) {
	for _, r := range where(records, isUpdate) {
		b.send(r)
	}
	if !b.out.isTable() {
		return
	}
	for _, group := range byName(records) {
		if isOrdered {
			group = group[len(group)-1:]
		}
		if group[0].isDelete {
			continue
		}
		w := want{options: group, due: always, isOptional: b.mayBeGone(byTime(group)[0].time, b.ttl)}
		b.row(b.expiring(w, latest(group)))
	}
	if b.ttl > 0 {
		b.check = func(seen []rec) error { return b.checkExpiry(seen, records, false) }
	}
}

func inOrder(b *batch) {
	for _, r := range b.records(0) {
		w := exactly(r).at(r.time + b.grace)
		w.isEarlyToo = b.IsStrict // it then waits no longer by the wall clock
		b.expect(w)
	}
	b.check = func(seen []rec) error {
		for _, group := range byName(seen) {
			for i := 1; i < len(group) && !b.isExcepted(); i++ {
				if group[i].time < group[i-1].time {
					return fmt.Errorf("it has sent %v before %v", group[i-1], group[i])
				}
			}
		}
		return nil
	}
}

func idOf(k string, v int64) string { return fmt.Sprint(k, score(v)%3) }

// deduplicate is exact if the order is known. In every order, no two records that it keeps are
// duplicates of each other, and each other one is a duplicate of one of them.
func deduplicate(b *batch) {
	records, isOrdered := b.arrived()
	twins := func(r rec, others []rec) int {
		return len(where(others, func(x rec) bool {
			return x.key == r.key && max(x.time-r.time, r.time-x.time) <= b.horizon() &&
				idOf(x.key, x.value) == idOf(r.key, r.value)
		}))
	}
	isOrdered = isOrdered && !b.mayBeDropped(always, never)
	var kept []rec
	for _, r := range records {
		switch {
		case !isOrdered:
			b.expect(exactly(r).optionalIf(twins(r, records) > 1 || b.mayBeDropped(r.time, r.time)))
		case twins(r, kept) == 0:
			kept = append(kept, r)
			b.send(r)
		}
	}
	b.check = func(seen []rec) error {
		for _, r := range seen {
			if twins(r, seen) > 1 {
				return fmt.Errorf("it has sent %v and a duplicate of it", r)
			}
		}
		for _, r := range records {
			if twins(r, seen) == 0 && !b.mayBeDropped(r.time, r.time) {
				return fmt.Errorf("%w: %v, or a duplicate of it", ErrMissing, r)
			}
		}
		return nil
	}
}
