package engine

import (
	"errors"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// ErrorPolicy returns the policy for records that fail at a node: the node's own, or the
// application's for the stage.
func (t *taskEnv) ErrorPolicy(n *graph.Node, stage string) graph.Policy {
	if n != nil && n.OnError.Kind != graph.Unset {
		return n.OnError
	}
	p := t.env.OnProcess
	switch stage {
	case "decode":
		p = t.env.OnDecode
	case "produce":
		p = t.env.OnProduce
	}
	if p.Kind == graph.Unset {
		p.Kind = graph.Stop
	}
	return p
}

// Fail applies the node's policy to a failed record. It returns if the record was skipped or sent
// to a dead letter topic. If the policy is Stop, it ends the task's work as Fatal does. stage is
// "decode", "process" or "produce".
//
// A serde.Outage is not the fault of the record. It always ends the task's work, whatever the
// policy. So does ErrNewer.
func (t *Context) Fail(stage string, n *graph.Node, r *Rec, err error) {
	if err = t.current.Drain().Excuse(err); current.IsOutage(err) || errors.Is(err, meta.ErrNewer) {
		current.Fatal(t.current.Wrap(stage, n, err))
	}
	p := t.ErrorPolicy(n, stage)
	if t.current.IsRestoring() && p.Kind != graph.Stop {
		return
	}
	if p.Kind != graph.Skip && p.Kind != graph.DeadLetter {
		current.Fatal(t.current.Wrap(stage, n, err))
	}
	t.spendBudget(stage, budgetKey{node: n, policy: p}, err)
	t.failures++
	if !hasLetter(r) {
		p.Kind = graph.Skip
	}
	skipped := t.Counter(n, "skipped")
	t.logSkipped(skipped, p, t.current.Wrap(stage, n, err))
	t.Drop(skipped, r)
	if p.Kind == graph.DeadLetter {
		t.sendLetter(p.Topic, n, "skipped", err, r)
	}
}

// Failures returns a number that grows whenever Fail skips a record. An operator can so tell
// whether what it has sent has failed downstream.
func (t *Context) Failures() int64 { return t.failures }

// logSkippedEvery is the time between two log lines about the records that a node skips.
const logSkippedEvery = time.Minute

// logSkipped logs the first record that a node skips. After that it writes at most one line a
// minute, with the number of records since the last line.
func (t *Context) logSkipped(c *Counter, p graph.Policy, err error) {
	c.unlogged++
	if !c.logged.IsZero() && time.Since(c.logged) < logSkippedEvery {
		return
	}
	attrs := []any{"task", t.ID, "records", c.unlogged, "error", err}
	if p.Kind == graph.DeadLetter {
		attrs = append(attrs, "dead letter topic", p.Topic)
	}
	if stack := current.StackOf(err); stack != "" && c.logged.IsZero() { // one stack is enough
		attrs = append(attrs, "stack", stack)
	}
	t.env.Log.Warn("records skipped", attrs...)
	c.logged, c.unlogged = time.Now(), 0
}

// Guarded reports whether a panic of user code at a node must be recovered there, because the
// node's policy lets the task go on.
func (t *Context) Guarded(n *graph.Node) bool { return t.ErrorPolicy(n, "process").Kind != graph.Stop }

// Guard runs user code at a node, and treats a panic as a failed record. It returns false if f
// panicked. A panic passes through if it concerns the whole task, or a node further downstream.
//
// r is nil if f works on a value of an earlier record. When f failed for that record, the policy
// was applied to it. So the present record does not fail, too.
func (t *Context) Guard(n *graph.Node, r *Rec, f func()) (ok bool) {
	defer func() {
		p := recover()
		if p == nil {
			return
		}
		if current.IsFatal(p) || t.current.Node() != n {
			panic(p)
		}
		if r != nil {
			t.Fail("process", n, r, current.ErrorOf(p))
		} else if t.current.Drain().Ends(current.ErrorOf(p)) {
			panic(p)
		}
	}()
	t.current.SetNode(n)
	f()
	return true
}
