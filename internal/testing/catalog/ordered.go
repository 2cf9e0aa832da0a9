//go:build scenarios

package catalog

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// This file states the guarantee of NewStrict: each key has the results of the reference,
// and they come in time.

// dueWithin is how long a result that is due may take for each operator that holds it.
const dueWithin = 15 * time.Second

// Timing says when an application has sent its results.
type Timing struct {
	SentAt []time.Time // by index into Observed.Outputs; zero if it is not known
	// Deadline returns by when a result must have been sent that a burst has made due, if it may be
	// held for so long, and passes so many topics and holders.
	Deadline func(burst int, held time.Duration, stages int) time.Time
}

// promisesOneLog reports whether results must equal the reference.
func (j *judge) promisesOneLog() bool {
	if j.WasPausedAtEnd && j.IsLive() {
		return false
	}
	if j.IsWatched() { // likeness knows what a slow producer may change
		return !j.WasUnsteady
	}
	return j.IsStrict && !j.WasUnordered && !j.mayHaveClosed && j.arrivesInOrder(j.Backlog)
}

// judgeOrder compares all nodes with the reference, as far as their likeness goes.
func (j *judge) judgeOrder() error {
	ref := j.referenceFor(j.Backlog)
	if ref.err != nil {
		return fmt.Errorf("%v (in the reference)", ref.err) // waiting does not mend it, so it is no ErrMissing
	}
	var errs []error
	swapped := map[*node]bool{}
	for _, n := range j.nodes {
		if n.follows(func(m *node) bool { return swapped[m] }) { // it has got other records than the reference
			continue
		}
		var err error
		switch like := j.likeness(n, ref); like {
		case sameRows:
			err = j.compareRows(n, ref)
		case sameResults, sameSequence:
			err = j.compare(n, ref, like)
		}
		swapped[n] = errors.Is(err, errTie)
		if err != nil && !swapped[n] {
			errs = append(errs, fmt.Errorf("%v: %w", n, err))
		}
	}
	return gravest(errs...)
}

// compare demands that each key has the reference's results, and of them all that are due.
func (j *judge) compare(n *node, ref *reference, like likeness) error {
	wanted := map[rec][]result{}
	groupOf := func(r rec) rec {
		if like == sameResults {
			return r
		}
		return rec{name: r.name}
	}
	results := j.resultsOf(n, ref)
	for _, r := range results {
		group := groupOf(n.decoded(r.Record))
		wanted[group] = append(wanted[group], r)
	}
	checkTime := j.timeCheck(n)
	for i, r := range j.Outputs {
		if r.Topic != n.output() {
			continue
		}
		got := n.decoded(r)
		rest := wanted[groupOf(got)]
		if len(rest) == 0 && j.mayComeFromLaterEnd(n, ref, got) {
			continue
		}
		if len(rest) == 0 {
			err := fmt.Errorf("it has sent %v, which one log does not give", got)
			// A swap changes the bounds of sessions, so the reference has the result under another name.
			next, isUnsent := firstOfKey(wanted, got.key)
			if isUnsent && like == sameSequence && j.HaveInputsChanged && j.maySwap(n, next) {
				return fmt.Errorf("%w: %w", err, errTie)
			}
			return err
		}
		if want := n.decoded(rest[0].Record); got != want {
			err := fmt.Errorf("it has sent %v where one log gives %v", got, want)
			if j.HaveInputsChanged && j.maySwap(n, rest[0]) {
				return fmt.Errorf("%w: %w", err, errTie)
			}
			return err
		}
		if err := checkTime(i, rest[0].burst); err != nil {
			return err
		}
		wanted[groupOf(got)] = rest[1:]
	}
	for _, r := range results {
		rest := wanted[groupOf(n.decoded(r.Record))]
		if len(rest) > 0 && (rest[0].burst >= 0 || j.isDueAtEnd(n, ref, rest[0])) {
			return fmt.Errorf("%w: one log gives %v", ErrMissing, n.decoded(rest[0].Record))
		}
	}
	return nil
}

// compareRows demands that each key ends with the last value that is due in the reference, or with
// a later one.
func (j *judge) compareRows(n *node, ref *reference) error {
	allowed, last := map[name][]rec{}, map[name]rec{}
	// Tasks upstream may have released different parts of the records that are not due. In any order,
	// those give a row values that one log never has, and a session other bounds.
	isUnfinished, rowOf := map[name]bool{}, func(x name) name {
		if n.windows.shape == session {
			return name{key: x.key}
		}
		return x
	}
	for _, r := range j.resultsOf(n, ref) {
		x := n.decoded(r.Record)
		if r.burst >= 0 {
			allowed[x.name], last[x.name] = nil, rec{name: x.name, isDelete: true}
		} else if j.partitions > 1 && n.takesAnyOrder() {
			isUnfinished[rowOf(x.name)] = true
		}
		allowed[x.name] = append(allowed[x.name], x)
	}
	wasSent := map[name]bool{}
	for _, r := range j.topics[n.output()] {
		got := n.decoded(r)
		last[got.name], wasSent[got.name] = got, true
	}
	hasAnyZeros := n.hasAnyEmptyGroups(func(m *node) likeness { return j.likeness(m, ref) })
	isAbsent := func(x rec) bool { return x.isDelete || hasAnyZeros && x.value == 0 }
	for name, got := range last {
		isSame := func(x rec) bool {
			return x.value == got.value && x.isDelete == got.isDelete || isAbsent(x) && isAbsent(got)
		}
		// The reference sends nothing for a row that came and went between two of its commits.
		isAbsentInBoth := isAbsent(got) && len(allowed[name]) == 0
		isAllowed := isAbsentInBoth || slices.ContainsFunc(allowed[name], isSame)
		mayBeLater := wasSent[name] && j.mayComeFromLaterEnd(n, ref, got)
		mayBePartial := isUnfinished[rowOf(name)] && (wasSent[name] || n.windows.shape == session)
		if !isAllowed && !mayBeLater && !mayBePartial {
			return fmt.Errorf("%w: the row is %v, and one log gives %v", ErrMissing, got, allowed[name])
		}
	}
	return nil
}

// newestByBurst returns the newest time of the sources that reach a node, after each burst.
func (c *Case) newestByBurst(n *node) []int64 {
	reach, newest := union(n.reach), make([]int64, len(c.Bursts))
	c.eachRecord(func(source *node, burst int, r Record) {
		if reach&(1<<source.first) != 0 {
			newest[burst] = max(newest[burst], r.Time)
		}
	})
	for i := 1; i < len(newest); i++ {
		newest[i] = max(newest[i], newest[i-1])
	}
	return newest
}

// decoded is decode for records whose form the models judge.
func (n *node) decoded(r Record) rec {
	x, _ := n.decode(r)
	return x
}

// timeCheck returns a function that finds an output of a node which has come too long after the
// burst that made it due.
func (j *judge) timeCheck(n *node) func(output, burst int) error {
	before := slices.DeleteFunc(slices.Clone(j.nodes), func(m *node) bool { return !slices.Contains(n.upstream(), m) })
	held, stages := time.Duration(max(1, holders(before)))*dueWithin, 1+holders(before)
	for _, m := range before {
		if m.has(viaTopic | needsKey) {
			stages++
		}
	}
	return func(output, burst int) error {
		if j.Timing == nil || j.getsSlowRecords(n) || burst < 0 || burst == len(j.Bursts) {
			return nil
		}
		if over := j.Timing.SentAt[output].Sub(j.Timing.Deadline(burst, held, stages)); over > 0 {
			return fmt.Errorf("it has sent %v, which burst %d made due, %v later than the %v that it may hold it",
				n.decoded(j.Outputs[output]), burst, over, held)
		}
		return nil
	}
}

func holders(nodes []*node) (count int) {
	for _, n := range nodes {
		if n.has(holds) {
			count++
		}
	}
	return count
}

// orderedClock returns a time that the clock of a node must reach with NewStrict, in all
// partitions: the newest of its sources, less what operators upstream may hold.
func (j *judge) orderedClock(n *node) int64 {
	isCut := n.follows(func(m *node) bool { return m.has(cuts | shifts) })
	if !j.IsStrict || j.WasUnordered || isCut {
		return always
	}
	newest := slices.Max(j.newestByBurst(n))
	// Rows stay for a held record until its own input makes it due.
	if n.waitsForReader && slices.Contains(n.isFree[:j.partitions], false) {
		return always
	}
	if n.isBehind || n.waitsForReader || n.isJoined {
		return newest - j.slack
	}
	return newest
}

// Strictness counts the nodes with state of a case with NewStrict, and those of them that Check
// compares with the reference.
func (c *Case) Strictness(o Observed) (compared, all int) {
	j := c.newJudge(o)
	isPromised := j.promisesOneLog()
	for _, n := range c.nodes {
		if !c.IsStrict || !n.isTapped || !n.has(hasClock|bounded|looksUp) && len(n.parents) < 2 {
			continue
		}
		all++
		if isPromised && j.likeness(n, c.referenceFor(o.Backlog)) != unlike {
			compared++
		}
	}
	return compared, all
}
