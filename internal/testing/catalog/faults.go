//go:build scenarios

package catalog

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/topology"
)

// This file has the cases and the oracle of the simulation "faults". The topology and the input
// decide what each node must send. Nothing that happens in a run can lower that demand.

// DrawExact returns a case of NewStrict whose producers keep to the delay, and whose nodes can all
// be compared with the reference. The seed names an operator, which the topology has unless a limit
// of NewStrict keeps it out.
func DrawExact(seed uint64) *Case { return drawExact(seed, false) }

func drawExact(seed uint64, hasBadRecords bool) *Case {
	r := rand.New(rand.NewPCG(seed, 1<<38))
	delay := oneOf(r, time.Second, 2*time.Second, 3*time.Second)
	bad := oneOf(r, "", "", "", WrongClock)
	for {
		d := exactDrawing(r, seed, delay)
		if hasBadRecords {
			d.extend(d.addReaderOfBadRecords)
		}
		d.makeStrict(bad)
		if hasBadRecords {
			d.allowBadRecords()
		}
		if !d.try(func() {}) { // Build refuses some shapes only with TimedBy
			continue
		}
		c := d.strictCase(r.IntN(2) == 0)
		if c.IsExact() {
			return c
		}
	}
}

func exactDrawing(r *rand.Rand, seed uint64, delay time.Duration) *drawing {
	d := &drawing{Rand: r, partitions: 1 + r.IntN(usualPartitions), isStrict: true, maxDelay: delay, isExact: true}
	named := &entries[seed%uint64(len(entries))]
	for i := 0; i < 30 && len(d.choices) == 0; i++ {
		d.try(func() { d.finish(d.add(named, -1, i%3)) })
	}
	if len(d.choices) == 0 {
		d.extend(d.addAggregateOfStream)
	}
	for range r.IntN(3) {
		d.extend(d.addAny)
	}
	if r.IntN(2) == 0 {
		d.extend(func() { d.addWindow(d.lastStream()) })
	}
	if len(d.choices) <= mostNodes/2 {
		d.extend(oneOf(r, d.addLiveLookUp, d.addLookUpAsOf, d.addWaitingJoin, d.addMeeting, d.addSessions, d.addReader,
			d.addReader, d.addMergedReader, d.addAggregateOfStream))
	}
	return d
}

func (d *drawing) addAggregateOfStream() { d.addAggregate(false) }

// IsExact reports whether CheckExact can judge the case.
func (c *Case) IsExact() bool {
	top, err := c.Build(Hooks{})
	return err == nil && c.IsWatched() && !c.isUnawaited(Observed{}) && c.hasExactShape(top)
}

// hasExactShape is the part of IsExact that needs no input.
func (c *Case) hasExactShape(top *topology.Topology) bool {
	ref := c.harmfulExceptionsOf(top)
	return !slices.ContainsFunc(c.nodes, func(n *node) bool { return n.isTapped && c.exactLikeness(n, ref) == unlike })
}

// exactLikeness is the likeness of a node in every run under exactly-once, without a command.
func (c *Case) exactLikeness(n *node, ref *reference) likeness {
	if n.getsAnyEmptyGroups(func(m *node) likeness { return c.exactLikeness(m, ref) }) {
		return unlike
	}
	j := &judge{Case: c}
	like := j.likenessInOrder(n, ref)
	if like == unlike && n.out.isTable() && j.endsWithSameRows(n, ref) {
		like = sameRows
	}
	return min(like, n.likenessInAnyOrder())
}

// endsWithSameRows reports whether the order of a node's records changes only its updates, and not
// its last rows. So a join by a foreign key is compared, although it is in a cycle.
func (j *judge) endsWithSameRows(n *node, ref *reference) bool {
	holdsRows := func(m *node) bool { return m.ttl > 0 || m.out.isTable() && m.has(holds) }
	switch {
	case n.isSource(), n.isDecided(ref) && !n.isOnlyFinal():
		return true
	case holdsRows(n), n.uses("does not commute"):
		return false
	// Windows wait for held results, so plan does not name them. See
	// TestWindowsAfterHeldUpdatesAreExact.
	case n.out == aWindowTable && !n.in[0].isTable():
		return j.ignoresOrder(n, ref)
	case n.out == aWindowTable && len(n.parents) == 1:
		return j.endsWithSameRows(n.parents[0], ref)
	case n.follows(holdsRows):
		return false
	case n.in[0].isTable(), n.in[0] == aGroupedTable:
		return !slices.ContainsFunc(n.parents, func(p *node) bool { return !j.endsWithSameRows(p, ref) })
	case n.in[0] == aGrouped, n.in[0] == aCogroup:
		return j.ignoresOrder(n.parents[0], ref)
	}
	return j.ignoresOrder(n, ref)
}

// CheckExact returns nil if each node has sent the results of the reference, in time and no others,
// if it has kept what it has dropped, and if only bad input has fired an alert. backlog is the last
// burst that was written before the first start, and timing may be nil. ErrMissing means the same
// as for Check.
func (c *Case) CheckExact(outputs []Record, kept []Kept, alerts []Alert, backlog int, timing *Timing) error {
	ref, err := c.referenceWithoutEnd(backlog)
	if err != nil {
		return err
	}
	compared := slices.Clone(outputs)
	for i, r := range compared {
		if c.isStray(r) {
			compared[i] = Record{} // timing goes by the index
		}
	}
	j := c.newJudge(Observed{Outputs: compared, Alerts: alerts, Backlog: backlog, Timing: timing})
	var errs []error
	for _, n := range c.nodes {
		if !n.isTapped {
			continue
		}
		err := j.judgeExactly(n, ref)
		if err != nil {
			errs = append(errs, fmt.Errorf("%v: %w", n, err))
		}
	}
	return gravest(append(errs, j.judgeAccounts(outputs, kept), j.judgeAlerts())...)
}

func (j *judge) judgeExactly(n *node, ref *reference) error {
	for _, r := range j.topics[n.output()] {
		if _, err := n.decode(r); err != nil {
			return err
		}
	}
	due, early := ref.dueAndEarly(n.via())
	if got := len(j.topics[n.via()]); got < len(due) || got > len(due)+len(early) {
		return fmt.Errorf("%w: %s has %d records, and one log gives %d", ErrMissing, n.via(), got, len(due))
	}
	switch like := j.exactLikeness(n, ref); like {
	case unlike:
		return errors.New("it cannot be compared, so the case is not one of DrawExact")
	case sameRows:
		return j.compareRows(n, ref)
	default:
		return j.compare(n, ref, like)
	}
}

// WithOperator returns a small topology of NewStrict with an operator. It shows what plan says of
// an operator that DrawExact leaves out.
func WithOperator(name string) (*topology.Topology, error) {
	d := &drawing{Rand: rand.New(rand.NewPCG(hash(name), 0)), partitions: 1, isStrict: true, maxDelay: time.Second}
	e := entryNamed(name)
	if e.out == aGlobal { // it has no results, so only its joins are under a limit
		e = entryNamed("Stream.JoinGlobal")
	}
	d.extend(func() { d.finish(d.add(e, -1, d.IntN(2))) })
	c := &Case{partitions: 1, MaxDelay: d.maxDelay, IsStrict: true}
	c.link(d.choices)
	return c.Build(Hooks{})
}
