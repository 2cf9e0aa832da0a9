//go:build scenarios

package catalog

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// This file has the cases of the simulation "bugs", and says what a repair must make of each node.

// Bug is the place of a function that a build may have wrong. Each build has an operator there, so
// the fix changes no topology.
type Bug struct {
	At   string // the node whose results the function gets
	Kind BugKind
	// SparesOutput puts the function after the node's own topic, so only its children get its results.
	SparesOutput bool
}

// BugKind is what a wrong function does to half of the records.
type BugKind string

// The kinds of bugs.
const (
	ChangesValues BugKind = "changes values"
	DropsRecords  BugKind = "drops records"
	ChangesKeys   BugKind = "changes keys"
	Fails         BugKind = "fails"
)

// String says where the bug is, and what it does.
func (b Bug) String() string {
	if b.SparesOutput {
		return fmt.Sprintf("a function after the topic of %s %s", b.At, b.Kind)
	}
	return fmt.Sprintf("a function after %s %s", b.At, b.Kind)
}

// DrawBug returns one that the case admits, or the zero value. It prefers nodes that feed others.
func (c *Case) DrawBug(r *rand.Rand) Bug {
	for range 50 {
		n := c.nodes[min(r.IntN(len(c.nodes)), r.IntN(len(c.nodes)))]
		b := Bug{At: n.id, Kind: oneOf(r, ChangesValues, ChangesValues, DropsRecords, DropsRecords, ChangesKeys, Fails)}
		b.SparesOutput = len(n.children) > 0 && r.IntN(2) == 0
		if c.AdmitsBug(b) {
			return b
		}
	}
	return Bug{}
}

// AdmitsBug reports whether the case has the place of a bug, and Build accepts an operator there.
func (c *Case) AdmitsBug(b Bug) bool {
	i := slices.IndexFunc(c.nodes, func(n *node) bool { return n.id == b.At })
	if i < 0 {
		return false
	}
	switch n := c.nodes[i]; {
	case !n.out.isWritable(), n.out == aVersioned, !n.isTapped:
		return false
	case b.Kind != ChangesValues && n.out != aStream && (b.Kind != DropsRecords || n.out != aTable):
		return false
	case b.Kind == ChangesKeys && !n.isRekeyed: // it would add a repartition topic that the case does not know
		return false
	}
	_, err := c.Build(Hooks{Bug: b})
	return err == nil
}

// withBug declares the function of the bug, if its place is here.
func (s site) withBug(results any, isAfterOutput bool) any {
	b := s.hooks.Bug
	if b.At != s.id || b.SparesOutput != isAfterOutput {
		return results
	}
	hits := func(v int64) bool { return s.hooks.IsWrong && isFlawed(v) }
	keeps := func(_ string, v int64) bool { return !hits(v) }
	change := func(v int64) int64 {
		if !hits(v) {
			return v
		}
		if b.Kind == Fails {
			panic("the bug")
		}
		return step(v)
	}
	switch r := results.(type) {
	case stream:
		switch b.Kind {
		case DropsRecords:
			return r.Filter(keeps)
		case ChangesKeys:
			return r.SelectKey(func(k string, v int64) string {
				if hits(v) {
					return keys[hash(k)%usualKeys]
				}
				return k
			})
		}
		return r.MapValues(change)
	case table:
		if b.Kind == DropsRecords {
			return r.Filter(keeps)
		}
		return r.MapValues(change)
	case windowStream:
		return r.MapValues(change)
	case windowTable:
		return r.MapValues(change)
	}
	return results
}

func (s site) output() string { return s.node.output() + s.hooks.Suffix }
func (s site) via() string    { return s.node.via() + s.hooks.Suffix }

// WithTraffic returns a case of DrawExact whose producers go on for a while after its last burst.
// If it has a stream, its last record is an event that comes alone.
func (c *Case) WithTraffic(r *rand.Rand, lasts time.Duration) *Case {
	d := c.draft()
	// Only a default grace period needs the long pause that some cases have.
	pause := slices.IndexFunc(d.Bursts, func(b Burst) bool { return b.Pause > time.Minute })
	if pause > 0 && !slices.ContainsFunc(c.nodes, func(n *node) bool { return n.uses("default grace") }) {
		d.Bursts = d.Bursts[:pause]
	}
	var all, events []Record
	c.eachRecord(func(n *node, _ int, x Record) {
		all = append(all, x)
		if n.out == aStream {
			events = append(events, x)
		}
	})
	now, sum := slices.Max(d.moments()), uint32(len(all))
	send := func(pause time.Duration, like Record) {
		now, sum = now+pause.Milliseconds(), sum+1
		like.Time, like.Value = now, bytesOf(valueOf(1<<r.IntN(30), 10_000+sum))
		d.Bursts = append(d.Bursts, Burst{Pause: pause, Records: []Record{like}})
	}
	send(time.Second, oneOf(r, all...))
	for end := now + lasts.Milliseconds(); now < end; {
		send(ms(1+r.Int64N(oneOf[int64](r, 300, 3000, 6000))), oneOf(r, all...))
	}
	if len(events) > 0 {
		send(c.MaxDelay+time.Second, oneOf(r, events...))
	}
	d.link(d.choices)
	d.derive()
	return &d.Case
}

// LastEvent returns the record that WithTraffic has sent last, if it is an event.
func (c *Case) LastEvent() (source string, value int64, ok bool) {
	c.eachRecord(func(n *node, _ int, r Record) {
		source, value, ok = n.id, decode(r).value, n.out == aStream && r.Value != nil
	})
	return source, value, ok
}

// MustBeRepairable reports whether the case is ordered, and its results depend only on its inputs.
func (c *Case) MustBeRepairable() bool {
	return c.IsStrict && !slices.ContainsFunc(c.nodes, func(n *node) bool {
		isNamed := func(part string) bool { return strings.Contains(n.name, part) }
		return isNamed("Async") || isNamed("Matching") || n.out == aGlobal || n.has(rereads) || n.uses("wall timers")
	})
}

// Comparison says in what a node must equal that of a run which never had a bug.
type Comparison struct {
	Node   string
	Output string // empty if it has no topic
	// IsDecided is set if any two runs give it the same last rows or, for a stream, the same events.
	IsDecided bool
	// HasSameUpdates is set if they also give a table the same updates.
	HasSameUpdates bool
	IsTable        bool
	HasWindows     bool // in its keys
	// MayShowRows is set if its events are the updates of a table.
	MayShowRows bool
	// IsAffected is set if the results of a wrong function reach its topic.
	IsAffected bool
}

// Comparisons returns those of all nodes. o has the outputs of the run without the bugs.
func (c *Case) Comparisons(o Observed, bugs ...Bug) ([]Comparison, error) {
	likeness, err := c.likenessOfRuns(o)
	if err != nil {
		return nil, err
	}
	var all []Comparison
	for _, n := range c.nodes {
		like := likeness(n)
		x := Comparison{Node: n.id, Output: n.lineage().Output, IsDecided: like != unlike,
			HasSameUpdates: like >= sameResults, IsTable: n.out.isTable(), MayShowRows: n.mayShowRows()}
		x.HasWindows = n.out == aWindowStream || n.out == aWindowTable
		for _, b := range bugs {
			x.IsAffected = x.IsAffected || n.follows(func(m *node) bool { return m.id == b.At && (m != n || !b.SparesOutput) })
		}
		all = append(all, x)
	}
	return all, nil
}

// likenessOfRuns returns a function that says how two runs of a node must agree.
func (c *Case) likenessOfRuns(o Observed) (func(*node) likeness, error) {
	if c.IsWatched() {
		top, err := c.Build(Hooks{})
		if err != nil {
			return nil, err
		}
		ref := c.harmfulExceptionsOf(top)
		exact := func(n *node) likeness { return c.exactLikeness(n, ref) }
		return func(n *node) likeness {
			if n.hasAnyEmptyGroups(exact) || n.getsAnyEmptyGroups(exact) {
				return unlike
			}
			return max(sameRows, exact(n))
		}, nil
	}
	ref, err := c.exceptions(o.Backlog)
	j := c.newJudge(o)
	mayDiffer, isOneLog := j.mayDiffer(), j.promisesOneLog()
	return func(n *node) likeness {
		like := unlike
		if isOneLog {
			like = j.likeness(n, ref)
		}
		if !mayDiffer(n) {
			like = max(like, sameRows)
		}
		return like
	}, err
}

// NodeOfStore returns the node that has declared a store, or none if its name does not tell.
func NodeOfStore(name string) string { return idIn(name) }
