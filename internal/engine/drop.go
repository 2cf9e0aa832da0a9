package engine

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// Counter counts the records that one node drops for one reason. Other goroutines may call Count.
type Counter struct {
	Node   *graph.Node
	Reason string
	n      atomic.Int64
	policy graph.Policy
	// sent is the offset of the last record that was sent to the dead letter topic, so that no
	// record is sent twice. For a record of a sender it is Sender.Number.
	sent   int64
	input  int
	sender *current.Sender

	harmless     bool   // see Misses.Harmless
	records      int64  // like n, but a record that was dropped for several of its windows counts once
	recordsIn    *int64 // see Context.RecordsIn
	last         int64  // value of recordsIn at the last drop
	maxLateness  int64  // see Loss.MaxLateness
	endedAt      int64  // see Loss.EndedAt
	followsNudge bool   // see Loss.FollowsNudge

	from *graph.Input // see Loss.Input

	open meta.Lost // the part of records that belongs to the open transaction

	logged   time.Time // time of the last log line
	unlogged int64     // records since then
}

// Count returns the number of dropped records.
func (c *Counter) Count() int64 { return c.n.Load() }

type counterKey struct {
	node   *graph.Node
	reason string
}

// Drop describes a record that was dropped, or for which a join found no partner.
type Drop struct {
	Task, Node, Reason string
	Time               int64
	Topic              string // empty in a timer
	Partition          int32
	Offset             int64
	Key, Value         []byte // bytes of the input record
	Headers            []Header
}

// Counter returns the counter for the records that a node drops for a reason. Operators call it
// once, when they are built.
func (t *Context) Counter(n *graph.Node, reason string) *Counter {
	key := counterKey{n, reason}
	c := t.counters[key]
	if c == nil {
		c = &Counter{Node: n, Reason: reason, policy: graph.Policy{Kind: graph.Skip}, sent: -1}
		if w := t.nodes[n]; w != nil && w.hasRecords {
			c.recordsIn = &w.records
		}
		if n != nil {
			c.policy, _ = n.DropPolicy(reason)
		}
		t.counters[key] = c
	}
	return c
}

// Dropped returns how many records were dropped since the task was opened, by reason.
func (t *Task) Dropped() map[string]int64 {
	sums := make(map[string]int64)
	for _, c := range t.counters {
		sums[c.Reason] += c.Count()
	}
	return sums
}

// Drop counts a dropped record and applies the node's policy for the reason. It does not return if
// the policy is Stop.
func (t *Context) Drop(c *Counter, r *Rec) {
	if t.current.IsRestoring() {
		return
	}
	c.n.Add(1)
	isNewRecord := c.recordsIn == nil || r.Kept || r.Input < 0 || *c.recordsIn != c.last
	if isNewRecord {
		c.records++
		if c.open.Records++; t.env.Wall != nil {
			c.open.Last = t.env.Wall()
		}
	}
	if c.recordsIn != nil {
		c.last = *c.recordsIn
	}
	c.maxLateness = max(c.maxLateness, t.streamTime-r.Time)
	c.followsNudge = c.followsNudge || t.task().isNudgedPast(r.Time)
	if r.Input >= 0 {
		c.from = t.Sub.Inputs[r.Input]
	}
	if r.Time < *t.ending.goal {
		c.endedAt = *t.ending.goal
	}
	if t.env.Dropped != nil {
		t.env.Dropped(t.event(c.Node, c.Reason, r))
	}
	if c.policy.Budget.IsSet && isNewRecord { // or one record with many windows would use it up
		t.spendBudget("process", budgetKey{c.Node, c.policy, true}, fmt.Errorf("dropped: %s", c.Reason))
	}
	switch c.policy.Kind {
	case graph.Stop:
		current.Fatal(t.current.Wrap("process", c.Node, fmt.Errorf("dropped: %s", c.Reason)))
	case graph.DeadLetter:
		number := r.Offset
		if r.Sender != nil {
			number = r.Sender.Number
		}
		if hasLetter(r) && (c.sent != number || c.input != r.Input || c.sender != r.Sender) {
			c.sent, c.input, c.sender = number, r.Input, r.Sender
			t.sendLetter(c.policy.Topic, c.Node, c.Reason, nil, r)
		}
	}
}

// event describes a record for the hooks.
func (t *Context) event(n *graph.Node, reason string, r *Rec) Drop {
	d := Drop{Task: t.ID, Reason: reason, Time: r.Time, Partition: t.Partition, Offset: r.Offset, Key: r.RawKey,
		Value: r.RawValue, Headers: r.Headers, Topic: t.current.Topic(r)}
	if n != nil {
		d.Node = n.Name
	}
	return d
}
