//go:build scenarios

package catalog

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/processor"
)

// This file states the promise of topology.NewStrict. Results equal those of a batch that is sorted
// by event time, unless an alert names a slow input upstream. A wrong clock changes no result, and
// an alert names its topic. Without bad input there is no alert.

// Alert is a notice that fires the alert for wrong results.
type Alert struct{ Subject, Problem string }

// isOfBatchToo reports whether an alert is about the share of records that find nothing in a join,
// or that are deletes in a topic which is read as a stream. Keys and topologies are random,
// so the batch loses those too. Such an alert is neither false, nor does it excuse a result.
func (a Alert) isOfBatchToo() bool {
	reasons := []processor.Reason{processor.NoRow, processor.RowNewer, processor.Closed, processor.NullValue}
	return slices.ContainsFunc(reasons, func(r processor.Reason) bool {
		return strings.HasSuffix(a.Subject, ", reason "+string(r))
	})
}

// badSource returns the source with bad input, or nil.
func (c *Case) badSource() *node {
	for _, n := range c.nodes {
		// By chance, or in a shrunk case, a wrong clock may have no records.
		if n.isSlow() || n.badInput == WrongClock && c.hasWrongDates() {
			return n
		}
	}
	return nil
}

func (c *Case) hasWrongDates() (has bool) {
	c.eachOnWire(func(_ int, forms []Record) { has = has || slices.ContainsFunc(forms, hasWrongDate) })
	return has
}

// isAlerted reports whether an alert names the bad input.
func (j *judge) isAlerted() bool {
	bad := j.badSource()
	return bad != nil && slices.ContainsFunc(j.Alerts, func(a Alert) bool {
		return !a.isOfBatchToo() && strings.Contains(a.Problem, bad.input())
	})
}

// judgeAlerts finds an alert without bad input, and a wrong clock without an alert. The alert for a
// slow producer is only due if results differ: see likeness.
func (j *judge) judgeAlerts() error {
	bad := j.badSource()
	for _, a := range j.Alerts {
		isExplained := bad != nil && (bad.isSlow() || strings.Contains(a.Problem, bad.input()))
		if !isExplained && !a.isOfBatchToo() && !j.isOfBadRecords(a) {
			return fmt.Errorf("an alert has fired for right input: %s: %s", a.Subject, a.Problem)
		}
	}
	// Like a result, the alert may yet come: its task may wait for the session of a dead instance.
	if bad != nil && bad.badInput == WrongClock && !j.isAlerted() {
		return fmt.Errorf("%w: %v: no alert names its wrong dates; the alerts are %q", ErrMissing, bad, j.Alerts)
	}
	return nil
}

// getsSlowRecords reports whether a slow producer upstream may have changed the order of a node's
// records. It has not if they were all in a backlog, and each partition is sorted.
func (j *judge) getsSlowRecords(n *node) bool {
	return j.mayHaveClosed && n.follows((*node).isSlow)
}

// mayDifferSilently reports whether a slow record may change a node's results without an alert.
// These are the limits in the comment of NewStrict.
func (j *judge) mayDifferSilently(n *node) bool {
	if !j.getsSlowRecords(n) {
		return false
	}
	hasTTL := n.ttl > 0 || slices.ContainsFunc(n.parents, func(p *node) bool { return p.rowTTL > 0 })
	hasTimers := n.hasTimers() || n.uses("store with a TTL")
	isThrottled := n.out.isTable() && n.has(holds) && !n.has(closes) // its timers go by the arrival of updates
	isListed := slices.Contains([]string{"Stream.Sequence", "Stream.Deduplicate", "Stream.ToTable"}, n.name)
	waitsForSlowRows := strings.HasSuffix(n.name, "JoinTableWithin") && j.getsSlowRecords(n.parents[1])
	isNamedSo := strings.HasSuffix(n.name, ".Stream") || strings.HasSuffix(n.name, ".Changes")
	callsStream := n.name == "WindowKeyedTable" || strings.HasSuffix(n.name, "Ranking.Slots")
	sendsUpdates := !n.isSource() && (isNamedSo || callsStream)
	showsIntermediates := sendsUpdates && !n.parents[0].isSource()
	return hasTTL || hasTimers || isThrottled || isListed || n.uses("does not commute") || waitsForSlowRows ||
		showsIntermediates || j.meetsSlightDisorder(n)
}

// meetsSlightDisorder reports whether a partition is out of order by no more than the declared
// delay, and the node does not allow for that.
func (j *judge) meetsSlightDisorder(n *node) bool {
	var allowed time.Duration
	switch {
	case strings.Contains(n.name, "JoinTable"): // it allows for none
	case n.makesPairs(), n.has(makesWindow) && n.shape == session:
		allowed = ms(n.grace)
	default:
		return false
	}
	return slices.ContainsFunc(j.lagsInPartitions(), func(lag time.Duration) bool {
		return allowed < lag && lag <= j.MaxDelay
	})
}

// StrictOutcome has what is true of a strict history that has passed, for the counts of a campaign.
type StrictOutcome []string

// StrictOutcome returns nil unless the case is watched.
func (c *Case) StrictOutcome(o Observed) StrictOutcome {
	if !c.IsWatched() {
		return nil
	}
	j, kind := c.newJudge(o), "no bad input"
	if bad := c.badSource(); bad != nil {
		kind = string(bad.badInput)
	}
	outcome := StrictOutcome{kind}
	note := func(isTrue bool, what string) {
		if isTrue {
			outcome = append(outcome, kind+", "+what)
		}
	}
	note(!j.promisesOneLog(), "not judged, because a burst has missed its moment")
	note(slices.ContainsFunc(o.Alerts, Alert.isOfBatchToo), "an alert for missing partners or nulls is ignored")
	note(j.isAlerted(), "the alert names it")
	note(!j.isAlerted() && slices.ContainsFunc(c.nodes, j.mayDifferSilently), "no alert, and a node is under a limit")
	if j.isAlerted() {
		o.Alerts = nil
		note(c.newJudge(o).judgeOrder() != nil, "the alert names it, and results differ")
	}
	return outcome
}
