package drops

import (
	"errors"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// Policy returns the policy for records that fail at a node: the node's own, or the application's
// for the stage. stage is "decode", "process" or "produce".
func (s *Counters) Policy(n *graph.Node, stage string) graph.Policy {
	if n != nil && n.OnError.Kind != graph.Unset {
		return n.OnError
	}
	p := s.config.OnProcess
	switch stage {
	case "decode":
		p = s.config.OnDecode
	case "produce":
		p = s.config.OnProduce
	}
	if p.Kind == graph.Unset {
		p.Kind = graph.Stop
	}
	return p
}

// Fail applies the node's policy to a failed record. It returns if the record was skipped or sent
// to a dead letter topic. If the policy is Stop, it ends the task's work as current.Fatal does.
func (s *Counters) Fail(stage string, n *graph.Node, r *current.Rec, err error) {
	now := s.config.Current
	err = now.Drain().Excuse(err)
	// Skipping would lose a record that a later attempt, or a newer version, can process.
	isRecordInnocent := current.IsOutage(err) || errors.Is(err, meta.ErrNewer)
	p := s.Policy(n, stage)
	if isRecordInnocent || p.Kind == graph.Stop {
		s.stop(stage, n, err)
	}
	if now.IsRestoring() { // the policy was applied when the record was first processed
		return
	}
	s.spendBudget(stage, budgetKey{node: n, policy: p}, err)
	s.failures++
	if !hasLetter(r) {
		p.Kind = graph.Skip
	}
	skipped := s.Of(n, "skipped")
	skipped.logSkipped(p, now.Wrap(stage, n, err))
	skipped.Drop(r)
	if p.Kind == graph.DeadLetter {
		s.sendLetter(p.Topic, n, "skipped", err, r)
	}
}

// stop ends the task's work because of the current record. It does not return.
func (s *Counters) stop(stage string, n *graph.Node, err error) {
	current.Fatal(s.config.Current.Wrap(stage, n, err))
}

// Failures returns a number that grows whenever Fail skips a record. An operator can so tell
// whether what it has sent has failed downstream.
func (s *Counters) Failures() int64 { return s.failures }

// logSkippedEvery is the time between two log lines about the records that a node skips.
const logSkippedEvery = time.Minute

// logSkipped logs the first record that a node skips. After that it writes at most one line a
// minute, with the number of records since the last line.
func (c *Counter) logSkipped(p graph.Policy, err error) {
	c.unlogged++
	isFirst := c.loggedAt.IsZero()
	if !isFirst && time.Since(c.loggedAt) < logSkippedEvery {
		return
	}
	attrs := []any{"task", c.owner.task, "records", c.unlogged, "error", err}
	if p.Kind == graph.DeadLetter {
		attrs = append(attrs, "dead letter topic", p.Topic)
	}
	if stack := current.StackOf(err); stack != "" && isFirst { // one stack is enough
		attrs = append(attrs, "stack", stack)
	}
	c.owner.config.Log.Warn("records skipped", attrs...)
	c.loggedAt, c.unlogged = time.Now(), 0
}

// Guarded reports whether a panic of user code at a node must be recovered there, because the
// node's policy lets the task continue.
func (s *Counters) Guarded(n *graph.Node) bool { return s.Policy(n, "process").Kind != graph.Stop }

// Guard runs user code at a node, and treats a panic as a failed record. It returns false if f
// panicked. A panic passes through if it concerns the whole task, or a node further downstream.
//
// r is nil if f works on a value of an earlier record. When f failed for that record, the policy
// was applied to it. So the present record does not fail too.
func (s *Counters) Guard(n *graph.Node, r *current.Rec, f func()) (ok bool) {
	now := s.config.Current
	defer func() {
		switch p := recover(); {
		case p == nil:
		case current.IsFatal(p) || now.Node() != n:
			panic(p)
		case r != nil:
			s.Fail("process", n, r, current.ErrorOf(p))
		case now.Drain().Ends(current.ErrorOf(p)): // the old value may be fine, and must not be skipped
			panic(p)
		}
	}()
	now.SetNode(n)
	f()
	return true
}
