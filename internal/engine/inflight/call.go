package inflight

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// Never stands for no time and no offset.
const Never = progress.Never

// Caller is an operator that calls a service in the background.
type Caller interface {
	// IsEmpty reports whether all results were sent.
	IsEmpty() bool
	// HasKey reports whether a result that was not sent may follow from an input record with a key.
	HasKey(key []byte) bool
	// IsFull reports whether the task must take no more records.
	IsFull() bool
	// CanGoOn reports whether GoOn has something to do. The task is woken when it may become true.
	CanGoOn() bool
	// GoOn starts the calls for stored records, and sends at most one result.
	GoOn()
	// Save stores the records whose results were not sent.
	Save()
	// Since returns the engine.Context.CallTime of the oldest of these records, or Never.
	Since() int64
	// Hold returns the watermark at which it came, or Never.
	Hold() int64
	// FirstOffset returns an offset of an input that none of these records is before, or Never.
	// Input -1 stands for those that are of no input.
	FirstOffset(input int) int64
	// IsStuck reports whether calls wait for the end of an outage, or no more can begin.
	IsStuck() bool
	// Trouble says why calls do not end. problem is empty if nothing is wrong.
	Trouble() (problem, remedy string)
}

// KeptCalls are the blocking calls of a node. One that would outlast its transaction aborts its
// record and continues, so that the record finds its result the next time.
type KeptCalls interface {
	// IsBusy reports whether such a call is in flight. The task is woken when it ends.
	IsBusy() bool
	// Committed is called after each commit. isBusy says that any node of the task is busy.
	Committed(isBusy bool)
}

// Call is a Caller that is registered with a task, and its place in the topology.
type Call struct {
	node   *graph.Node
	caller Caller
	kept   KeptCalls // nil unless the calls block

	downstream []*graph.Node
	stateful   []*graph.Node        // those of downstream for which the order of results matters
	rivals     map[*graph.Node]bool // see IsRival
	// keyRivals are the nodes whose records meet only the results of their own keys, in a topic.
	keyRivals []*graph.Node

	sentFrom      []int64 // by input: the first offset of the results since the last commit
	committedHold *int64  // Caller.Hold at the last commit; -1 without any calls
}

func newCall(sub *graph.Sub, n *graph.Node, caller Caller) *Call {
	flow := graph.NewFlow(graph.Parents, sub)
	isItself := func(m *graph.Node) bool { return m == n }
	c := &Call{node: n, caller: caller, downstream: flow.Downstream(nil, n)[1:], rivals: make(map[*graph.Node]bool),
		sentFrom: slices.Repeat([]int64{Never}, len(sub.Inputs))}
	c.stateful = slices.DeleteFunc(slices.Clone(c.downstream), func(m *graph.Node) bool { return !sub.KeepsState(m) })
	sinks, isByKey := sub.SharedSinks(n)
	if isByKey { // waiting for the calls of all keys would let only one run at a time
		c.keyRivals = flow.Upstream(isItself, sinks...)
	} else {
		c.stateful = append(c.stateful, sinks...)
	}
	for _, from := range sub.Nodes {
		c.rivals[from] = slices.ContainsFunc(flow.Downstream(isItself, from), c.sharesState)
	}
	return c
}

// sharesState reports whether another node reads or writes state that the results change.
func (c *Call) sharesState(other *graph.Node) bool {
	return other != c.node && c.Feeds(func(m *graph.Node) bool {
		return m == other || m.DependsOn(other) || other.DependsOn(m)
	})
}

// Node returns the node that makes the calls.
func (c *Call) Node() *graph.Node { return c.node }

// IsEmpty reports whether all results were sent.
func (c *Call) IsEmpty() bool { return c.caller.IsEmpty() }

// FeedsState reports whether all results must keep the order of their records.
func (c *Call) FeedsState() bool { return len(c.stateful) > 0 }

// Feeds reports whether is holds for one of the nodes downstream that make the order matter.
func (c *Call) Feeds(is func(*graph.Node) bool) bool { return slices.ContainsFunc(c.stateful, is) }

// IsRival reports whether what a node sends meets the results in state, without passing the node
// that makes the calls. It would overtake them, so it must wait.
func (c *Call) IsRival(n *graph.Node) bool { return c.rivals[n] }

// owesState reports whether state downstream still lacks a result.
func (c *Call) owesState() bool { return c.FeedsState() && !c.IsEmpty() }

// SetKept is called for a node whose calls block.
func (c *Call) SetKept(kept KeptCalls) { c.kept = kept }

// CommittedHold returns the Caller.Hold that the last commit has for the stored records, or -1.
func (c *Call) CommittedHold() int64 { return *c.committedHold }

// NoteResult is called before a result is sent, for each input from which that may follow. input is
// -1 if that is not known.
func (c *Call) NoteResult(input int, offset int64) {
	if input < 0 {
		clear(c.sentFrom) // it may follow from any record
		return
	}
	c.sentFrom[input] = min(c.sentFrom[input], offset)
}

// firstOrigin returns the first offset of an input from which a call in flight may follow, or
// Never.
func (c *Call) firstOrigin(input int) int64 {
	first := c.caller.FirstOffset(input)
	if c.caller.FirstOffset(-1) != Never {
		return min(first, 0) // it may follow from any record
	}
	return first
}

// LeastSince returns the least Caller.Since of some calls, or Never.
func LeastSince(calls []*Call) int64 {
	at := int64(Never)
	for _, c := range calls {
		at = min(at, c.caller.Since())
	}
	return at
}
