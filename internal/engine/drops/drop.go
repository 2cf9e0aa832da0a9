package drops

import (
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// Counter counts the records that one node drops for one reason.
type Counter struct {
	owner      *Counters
	node       *Node
	reason     string
	policy     graph.Policy
	isHarmless bool // see Misses.Harmless

	drops   int64
	records int64     // like drops, but a record that was dropped for several windows counts once
	open    meta.Lost // the part of records that belongs to the open transaction

	lastRecord int64    // the node's count of records at the last drop
	lastLetter letterID // so that a record with several windows gets one dead letter

	// The evidence for Loss.
	maxLateness  int64
	endedAt      int64
	followsNudge bool
	wasInSeconds bool
	from         *graph.Input

	loggedAt time.Time // of the last log line
	unlogged int64     // records since then
}

type counterKey struct {
	node   *graph.Node
	reason string
}

// letterID tells apart the records that reach a node one after the other.
type letterID struct {
	number int64 // the offset, or current.Sender.Number
	input  int
	sender *current.Sender
}

var noLetter = letterID{number: -1}

func letterOf(r *current.Rec) letterID {
	if r.Sender != nil {
		return letterID{r.Sender.Number, r.Input, r.Sender}
	}
	return letterID{r.Offset, r.Input, nil}
}

// Drop describes a record that was dropped, or for which a join found no match.
type Drop struct {
	Task, Node, Reason string
	Time               int64
	Topic              string // empty in a timer
	Partition          int32
	Offset             int64
	Key, Value         []byte // bytes of the input record
	Headers            []input.Header
}

// Lateness compares an event time with the clocks of a task. Its times are in ms.
type Lateness struct {
	Behind       int64 // how far the time is behind stream time
	FollowsNudge bool  // a clock has passed the time only because it was advanced while idle
	End          int64 // how far the end of the input has advanced the task; -1 if it has not
}

// Of returns the counter for the records that a node drops for a reason. Operators call it once,
// when they are built.
func (s *Counters) Of(n *graph.Node, reason string) *Counter {
	key := counterKey{n, reason}
	if c := s.counters[key]; c != nil {
		return c
	}
	c := &Counter{owner: s, node: s.Node(n), reason: reason, policy: graph.Policy{Kind: graph.Skip}, lastLetter: noLetter}
	if n != nil {
		c.policy, _ = n.DropPolicy(reason)
	}
	s.counters[key] = c
	c.node.counters = append(c.node.counters, c)
	return c
}

// Dropped returns how many records were dropped since the task was opened, by reason.
func (s *Counters) Dropped() map[string]int64 {
	sums := make(map[string]int64)
	for _, c := range s.counters {
		sums[c.reason] += c.drops
	}
	return sums
}

// Drop counts a dropped record and applies the node's policy for the reason. It does not return if
// the policy is Stop.
func (c *Counter) Drop(r *current.Rec) {
	s := c.owner
	if s.config.Current.IsRestoring() { // the record has counted when it was first processed
		return
	}
	isNewRecord := c.count(r)
	c.noteEvidence(r)
	if s.config.Dropped != nil {
		s.config.Dropped(s.describe(c.node.decl, c.reason, r))
	}
	if c.policy.Budget.IsSet && isNewRecord { // or one record with many windows would use it up
		s.spendBudget("process", budgetKey{c.node.decl, c.policy, true}, c.asError())
	}
	switch c.policy.Kind {
	case graph.Stop:
		s.stop("process", c.node.decl, c.asError())
	case graph.DeadLetter:
		if c.claimLetter(r) {
			s.sendLetter(c.policy.Topic, c.node.decl, c.reason, nil, r)
		}
	case graph.Keep:
		isLoss := !c.isHarmless && r.Erasure == nil // the update of an erasure has the key that must go
		if s.config.KeepsDrops && isLoss && c.claimLetter(r) {
			s.keep(c.node.decl, c.reason, r)
		}
	}
}

// claimLetter reports whether a record has a letter that was not sent yet, and notes it as sent.
func (c *Counter) claimLetter(r *current.Rec) bool {
	id := letterOf(r)
	if !hasLetter(r) || id == c.lastLetter {
		return false
	}
	c.lastLetter = id
	return true
}

func (c *Counter) asError() error { return fmt.Errorf("dropped: %s", c.reason) }

// count reports whether the record is another than that of the last drop.
func (c *Counter) count(r *current.Rec) (isNewRecord bool) {
	c.drops++
	// The node's count tells records apart only if it has one, and only those that it takes in.
	isNewRecord = !c.node.isCounted || !r.IsInput() || c.node.records != c.lastRecord
	c.lastRecord = c.node.records
	if !isNewRecord {
		return false
	}
	c.records++
	c.open.Records++
	if wall := c.owner.config.Wall; wall != nil {
		c.open.Last = wall()
	}
	return true
}

func (c *Counter) noteEvidence(r *current.Rec) {
	l := c.owner.config.Lateness(r.Time)
	c.maxLateness = max(c.maxLateness, l.Behind, r.LatePlace-r.Time)
	c.followsNudge = c.followsNudge || l.FollowsNudge
	c.wasInSeconds = c.wasInSeconds || input.LooksLikeSeconds(r.Time)
	if r.Time < l.End {
		c.endedAt = l.End
	}
	if r.Input >= 0 {
		c.from = c.owner.config.Sub.Inputs[r.Input]
	}
}

// describe returns a record as the hooks see it.
func (s *Counters) describe(n *graph.Node, reason string, r *current.Rec) Drop {
	d := Drop{Task: s.task, Reason: reason, Time: r.Time, Partition: s.config.Partition,
		Key: r.RawKey, Value: r.RawValue, Headers: r.Headers}
	d.Topic, d.Offset = s.config.Current.Source(r)
	if n != nil {
		d.Node = n.Name
	}
	return d
}
