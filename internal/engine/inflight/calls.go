package inflight

import (
	"github.com/kolkstreams/kolk/internal/engine/carried"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// Config is what the calls of a task need from it.
type Config struct {
	Sub     *graph.Sub
	Current *current.Record
	Queues  *input.Queues
	Carried *carried.Facts
}

// Calls has the operators of a task that call services. It must not be copied after Open.
type Calls struct {
	config Config
	list   []*Call // in the order of their registration
	turns  Turns

	lasting map[*graph.Node]any
	stale   map[*graph.Node]*StaleAnswers // by the source of a join's answers

	resultSince    int64 // see BeginResult
	hasUncommitted bool
}

// Open prepares the calls of a task that has no operators yet.
func (s *Calls) Open(c Config) {
	*s = Calls{config: c, turns: Turns{calls: s}, lasting: make(map[*graph.Node]any),
		stale: make(map[*graph.Node]*StaleAnswers)}
}

// Add registers an operator, until ForgetOperators.
func (s *Calls) Add(n *graph.Node, caller Caller) *Call {
	c := newCall(s.config.Sub, n, caller)
	c.committedHold = s.config.Carried.Mark(meta.NodeHold.Of(n.Name))
	s.list = append(s.list, c)
	return c
}

// ForgetOperators is called before the operators are built again.
func (s *Calls) ForgetOperators() { s.list = nil }

// All returns the registered operators.
func (s *Calls) All() []*Call { return s.list }

// Turns returns what decides who waits for the calls.
func (s *Calls) Turns() *Turns { return &s.turns }

// Lasting returns what create has returned for a node. Unlike operators, it outlives a rollback.
func (s *Calls) Lasting(n *graph.Node, create func() any) any {
	if s.lasting[n] == nil {
		s.lasting[n] = create()
	}
	return s.lasting[n]
}

// find returns the first call for which is holds, or nil.
func (s *Calls) find(is func(*Call) bool) *Call {
	for _, c := range s.list {
		if is(c) {
			return c
		}
	}
	return nil
}

// AreInFlight reports whether any result has not been sent yet.
func (s *Calls) AreInFlight() bool { return s.find(func(c *Call) bool { return !c.IsEmpty() }) != nil }

// OweState reports whether state downstream still lacks a result.
func (s *Calls) OweState() bool { return s.find((*Call).owesState) != nil }

// IsBlocked reports whether a kept call is in flight. The task does nothing meanwhile: a timer or a
// step could make another call, which would abort the work of all tasks again.
func (s *Calls) IsBlocked() bool {
	return s.find(func(c *Call) bool { return c.kept != nil && c.kept.IsBusy() }) != nil
}

// IsFull reports whether an operator has no room, so that the task must take no more records.
func (s *Calls) IsFull() bool { return s.full() != nil }

func (s *Calls) full() *Call { return s.find(func(c *Call) bool { return c.caller.IsFull() }) }

// Ready returns an operator that can start calls or send a result, or nil.
func (s *Calls) Ready() *Call { return s.find(func(c *Call) bool { return c.caller.CanGoOn() }) }

// Continue lets an operator that is Ready start its calls, and send at most one result.
func (s *Calls) Continue(c *Call) {
	c.caller.GoOn()
	s.config.Current.EndResult()
}

// BeginResult is called in Caller.GoOn before a result is sent as the current record. since and
// arrival are the times that the call's own record had: see Caller.Since and
// drops.Counters.ArrivalTime.
func (s *Calls) BeginResult(since, arrival int64) {
	s.resultSince, s.hasUncommitted = since, true
	s.config.Current.BeginResult(arrival)
}

// ResultSince returns the since of BeginResult, and whether that result is still being sent.
func (s *Calls) ResultSince() (since int64, isResult bool) {
	_, isResult = s.config.Current.Result()
	return s.resultSince, isResult
}

// Troubles visits the operators whose calls do not end.
func (s *Calls) Troubles(visit func(n *graph.Node, problem, remedy string)) {
	for _, c := range s.list {
		if problem, remedy := c.caller.Trouble(); problem != "" {
			visit(c.node, problem, remedy)
		}
	}
}

// Hold returns the least Caller.Hold, or Never.
func (s *Calls) Hold() int64 {
	at := int64(Never)
	for _, c := range s.list {
		at = min(at, c.caller.Hold())
	}
	return at
}

// Save is called before each commit. The operators store the records whose results were not sent.
func (s *Calls) Save() {
	for _, c := range s.list {
		s.config.Current.SetNode(c.node)
		c.caller.Save()
		for i := range c.sentFrom {
			c.sentFrom[i] = Never
		}
		*c.committedHold = c.caller.Hold()
		if c.IsEmpty() {
			*c.committedHold = -1 // which takes no room in the metadata
		}
	}
}

// HasUncommitted reports whether a result was sent since the last commit or rollback.
func (s *Calls) HasUncommitted() bool { return s.hasUncommitted }

// Committed is called after each commit.
func (s *Calls) Committed() {
	isBlocked := s.IsBlocked()
	for _, c := range s.list {
		if c.kept != nil {
			c.kept.Committed(isBlocked)
		}
	}
	s.hasUncommitted = false
}

// Rollback is called after an abort. The new operators find their records in their stores.
func (s *Calls) Rollback() { s.hasUncommitted = false }
