//go:build scenarios

package catalog

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// This file has the cases and the oracle of the simulation "repeats", under at-least-once. A record
// that counts twice changes no marks, and lowers no sum: see value.go.

// DrawRepeated returns a case of NewStrict, since the oracle needs a reference.
func DrawRepeated(seed uint64) *Case {
	if seed%3 == 0 {
		return DrawExact(seed / 3)
	}
	for !isStrictSeed(seed) {
		seed += 1 << 44
	}
	return Draw(seed)
}

// CheckRepeated returns nil if each row ends with the marks of the reference, and at least its sum.
// The same holds for each record of a stream, which may come more than once. An application that
// still runs may yet mend any difference, so each is an ErrMissing.
func (c *Case) CheckRepeated(o Observed) error {
	ref, err := c.referenceWithoutEnd(o.Backlog)
	if err != nil {
		return err
	}
	j := c.newJudge(o)
	for _, n := range c.nodes {
		if !n.isTapped || n.follows(j.mayChangeByRepeats) {
			continue
		}
		due, early := ref.dueAndEarly(n.output())
		got, want := n.lastValues(j.topics[n.output()]), n.lastValues(due)
		// An early result may be missing. In a table, it may also have replaced the row that is due.
		for _, r := range early {
			x := n.decoded(r)
			isOptional := func(marks, _ rec) bool {
				return marks == n.unchangedByRepeats(x) || n.endsWithRows() && marks.name == x.name
			}
			maps.DeleteFunc(got, isOptional)
			maps.DeleteFunc(want, isOptional)
		}
		for marks, w := range want {
			if g, ok := got[marks]; !ok || sumOf(g.value) < sumOf(w.value) {
				return fmt.Errorf("%v: %w: one log gives %v, and it has sent nothing with those marks and that sum or more",
					n, ErrMissing, w)
			}
		}
		for marks, g := range got {
			if _, ok := want[marks]; !ok {
				return fmt.Errorf("%v: %w: it has sent %v, and one log gives nothing with those marks", n, ErrMissing, g)
			}
		}
	}
	return nil
}

// endsWithRows reports whether the last result of each key is its row. A versioned table also sends
// an update that is older than its row, so each of its updates counts like a record of a stream.
func (n *node) endsWithRows() bool { return n.out.isTable() && n.out != aVersioned }

// lastValues returns the rows of a table, or the records of a stream, by all that a repeat leaves
// as it is. Of several, it keeps the one with the largest sum.
func (n *node) lastValues(outputs []Record) map[rec]rec {
	var records []rec
	for _, r := range outputs {
		records = append(records, n.decoded(r))
	}
	if n.endsWithRows() {
		records = lastRows(records)
	}
	largest := map[rec]rec{}
	for _, r := range records {
		marks := n.unchangedByRepeats(r)
		if sumOf(r.value) >= sumOf(largest[marks].value) {
			largest[marks] = r
		}
	}
	return largest
}

// unchangedByRepeats returns a result without its sum, and a row also without its time.
func (n *node) unchangedByRepeats(r rec) rec {
	marks := r.with(valueOf(marksOf(r.value), 0))
	if n.endsWithRows() {
		marks.time = 0
	}
	return marks
}

// mayChangeByRepeats reports whether second copies of records can give a node other marks, or a
// smaller sum. The oracle skips such a node, and those downstream.
func (j *judge) mayChangeByRepeats(n *node) bool {
	// The comment of kolk.AtLeastOnce lists these.
	isListed := slices.Contains(kinds{aGroupedTable, aGroupedWindowTable, aRanking, aWindowRanking}, n.out) ||
		n.name == "Stream.Deduplicate" || strings.HasSuffix(n.name, "Distinct")
	// A second copy comes after later records.
	goesByOrder := n.has(looksUp) || n.ttl > 0 || n.name == "Stream.Sequence" || n.name == "Stream.ToTable" ||
		slices.ContainsFunc([]string{"does not commute", "MaxLength", "time-outs", "store with a TTL", "Every"}, n.uses)
	showsUpdates := !n.isSource() && n.in[0].isTable() && !n.has(closes) && (n.has(holds) || !n.out.isTable())
	// The processors with timers count equal records in a second store, which a crash can leave ahead.
	followsTimers := slices.ContainsFunc(n.parents, func(p *node) bool { return p.uses("timers") })
	mayBeLate := j.excepts(n) || !j.arrivesInOrder(j.Backlog) || n.goesByItsTask()
	// With NewUnordered, other results are due than in the reference.
	hasOtherClock := j.WasUnordered && n.has(holds)
	return isListed || goesByOrder || showsUpdates || followsTimers || n.has(hasClock) && mayBeLate || hasOtherClock
}
