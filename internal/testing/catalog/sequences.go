//go:build scenarios

package catalog

import (
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/topology"
)

func (s site) pattern() topology.Pattern[int64] {
	p := topology.First("a", opens).Within(ms(s.horizon())).MaxPartial(10_000)
	if s.uses("Overlap") {
		p = p.Overlap()
	}
	if s.uses("ThenNot") {
		return p.ThenNot("b", answers)
	}
	if s.uses("three steps") {
		return p.Then("b", answers).Then("c", opens)
	}
	return p.Then("b", answers)
}

func opens(v int64) bool   { return score(v)%2 == 0 }
func answers(v int64) bool { return !opens(v) }

func matched(_ string, m topology.Match[int64]) int64 {
	if m.Has("b") {
		return innerPair(m.At("a"), m.At("b"))
	}
	return leftPair(m.At("a"), nil)
}

// sequence follows each partial match on its own. Without Overlap, a match ends others.
func sequence(b *batch) {
	if b.uses("three steps") {
		b.expectThreeSteps()
		return
	}
	records, isOrdered := b.arrived()
	for _, group := range byName(records) {
		if isOrdered && !b.uses("Overlap") && !b.uses("ThenNot") && b.disjointMatches(group) {
			continue
		}
		known := map[rec][]want{} // without an order, equal records expect the same; there can be thousands
		for i, a := range group {
			others := group
			if isOrdered {
				others = group[i+1:]
			}
			if !opens(a.value) {
				continue
			}
			wants, isKnown := known[a.withoutOrigin()]
			if isOrdered || !isKnown {
				wants = b.partialMatch(a, others, isOrdered && !b.isExcepted())
				known[a.withoutOrigin()] = wants
			}
			for _, w := range wants {
				b.expect(w)
			}
		}
	}
	if !b.uses("Overlap") && !b.uses("ThenNot") {
		b.check = func(seen []rec) error { return checkAnswers(seen, records) }
	}
}

// reaches reports whether r answers the partial match that a has begun.
func (b *batch) reaches(r, a rec) bool {
	return answers(r.value) && max(r.time-a.time, a.time-r.time) <= b.horizon()
}

// isInTime is false if r is within its lag of the deadline of a, so that the match may be over.
func (b *batch) isInTime(r, a rec) bool {
	return !b.isExcepted() && r.time+b.lagIn <= a.time+b.horizon()
}

// partialMatch returns the result of the match that a begins, if there can be one. others may come
// after a. If isOrdered is set, they do, in this order.
func (b *batch) partialMatch(a rec, others []rec, isOrdered bool) []want {
	found := where(others, func(r rec) bool { return b.reaches(r, a) })
	isAnswered := isOrdered && slices.ContainsFunc(found, func(r rec) bool { return b.isInTime(r, a) })
	switch deadline := a.time + b.horizon(); {
	case b.uses("ThenNot") && !isAnswered:
		mayBeEnded := !b.uses("Overlap") && slices.ContainsFunc(others, func(r rec) bool {
			return opens(r.value) && r.time < a.time && a.time <= r.time+b.horizon()
		})
		w := exactly(rec{name: a.name, value: leftPair(a.value, nil), time: deadline}).at(deadline + 1)
		return []want{w.optionalIf(len(found) > 0 || mayBeEnded || b.mayBeDropped(a.time, a.time))}
	case !b.uses("ThenNot") && len(found) > 0:
		w := want{due: always, isSorted: true, isOptional: !isAnswered || !b.uses("Overlap")}
		if isOrdered {
			found = found[:1]
		}
		isTaken := map[rec]bool{}
		for _, r := range byTime(found) {
			if r = r.with(innerPair(a.value, r.value)); !isTaken[r] || len(w.options) == 1 { // one would be certain
				w.options, isTaken[r] = append(w.options, r), true
			}
		}
		return []want{w}
	}
	return nil
}

// disjointMatches expects the matches of a key without Overlap: an answer completes the oldest
// partial match, and ends the others. It expects nothing and returns false if that one may be over.
func (b *batch) disjointMatches(ordered []rec) bool {
	var open, matches []rec
	for _, r := range ordered {
		isReached := func(a rec) bool { return b.reaches(r, a) }
		if opens(r.value) {
			open = append(open, r)
		} else if i := slices.IndexFunc(open, isReached); i >= 0 {
			if !b.isInTime(r, open[i]) {
				return false
			}
			matches = append(matches, r.with(innerPair(open[i].value, r.value)))
			open = slices.DeleteFunc(open, isReached)
		}
	}
	for _, r := range matches {
		b.send(r)
	}
	return true
}

// checkAnswers finds a record that has completed two matches. A match has the time of its answer.
func checkAnswers(seen, records []rec) error {
	left := map[rec]int{}
	for _, r := range where(records, func(r rec) bool { return answers(r.value) }) {
		left[rec{name: r.name, time: r.time}]++
	}
	for _, r := range seen {
		at := rec{name: r.name, time: r.time}
		if left[at]--; left[at] < 0 {
			return fmt.Errorf("it has sent %v, whose answer has completed another match", r)
		}
	}
	return nil
}
