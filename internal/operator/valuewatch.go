package operator

import (
	"fmt"
	"reflect"

	"github.com/kolkstreams/kolk/internal/codec/deep"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/notice"
)

// CopyValues returns the engine.Receive that gives next a copy of each value. p is a new Port.
func CopyValues(p *Port, next any) any {
	walker := deep.NewWalker(pointee(p.Value).Type())
	if walker == nil {
		return next
	}
	send := p.To(next)
	return p.Receive(func(r *engine.Rec) {
		walker.Copy(p.Value)
		send(r)
	})
}

// ValueWatch reports changes in place of the values that one node sends. Branches share a value
// that a function has made. Its methods wrap an engine.Receive.
//
// Joins copy a stored value that they use twice, but these stay shared, and are reported too: in a
// join of streams, references that the serde leaves out or resolves to shared data; a value that
// reaches both sides of a join through different branches; and the computed rows of a table without
// a store, if OnCommit holds them or the table is joined with itself. Stored makes such rows safe
// to change. Errors, functions, channels, structs with a lock, and the targets of unexported
// pointers are neither copied nor checked.
type ValueWatch struct {
	task       *engine.Context
	node       *graph.Node
	walker     *deep.Walker
	newPort    func() *Port
	isReported map[string]bool // by subject
}

// NewValueWatch returns nil in production, and for values without references.
func NewValueWatch(t *engine.Context, n *graph.Node, value reflect.Type, newPort func() *Port) *ValueWatch {
	if t.Env().Advise == nil || deep.IsShareable(value) {
		return nil
	}
	return &ValueWatch{t, n, deep.NewWalker(value), newPort, make(map[string]bool)}
}

func (w *ValueWatch) report(what string, n *graph.Node, problem, remedy string) {
	subject := what + " " + nameAndPlace(n)
	if !w.isReported[subject] {
		w.isReported[subject] = true
		Advise(w.task, notice.Notice{Kind: notice.ChangedValue, Node: n.Name, Subject: subject, Problem: problem,
			Remedy: remedy})
	}
}

func nameAndPlace(n *graph.Node) string { return fmt.Sprintf("operator %s (%s)", n.Label(), n.Place) }

const copyFirst = "change a copy, such as that of maps.Clone or proto.Clone"

// Branch watches the child with index i, if another child sees its changes: a later one, or an
// earlier one that holds the value.
func (w *ValueWatch) Branch(children []*graph.Node, i int, next any) any {
	for j, other := range children {
		isStillHeld := j < i && isHeldDownstream(w.task, other)
		if j <= i && !isStillHeld {
			continue
		}
		p := w.newPort()
		send := p.To(next)
		problem := "a function changes a value in place, and the branch at " + nameAndPlace(other) + " shares that value"
		return p.Receive(func(r *engine.Rec) {
			before := w.walker.Fingerprint(p.Value)
			send(r)
			if w.walker.Fingerprint(p.Value) != before {
				w.report("branch at", children[i], problem, copyFirst)
			}
		})
	}
	return next
}

// Repeats watches a node that may send the same value several times.
func (w *ValueWatch) Repeats(next any) any {
	p := w.newPort()
	send := p.To(next)
	var changed any // the last value, if it was changed; holding it keeps its addresses from being reused
	var after uint64
	return p.Receive(func(r *engine.Rec) {
		before := w.walker.Fingerprint(p.Value)
		if changed != nil && before == after {
			w.report("results of", w.node, "it sends a value again that a function downstream has changed in place", copyFirst)
		}
		send(r)
		changed, after = nil, w.walker.Fingerprint(p.Value)
		if after != before {
			changed = pointee(p.Value).Interface()
		}
	})
}

// Enter notes the fingerprint of each value for a child that should only read it.
func (w *ValueWatch) Enter(fingerprint *uint64, next any) any {
	p := w.newPort()
	send := p.To(next)
	return p.Receive(func(r *engine.Rec) {
		*fingerprint = w.walker.Fingerprint(p.Value)
		send(r)
	})
}

// Leave compares the values that such a reader passes on with the fingerprint of Enter.
func (w *ValueWatch) Leave(reader *graph.Node, fingerprint *uint64, next any) any {
	p := w.newPort()
	send := p.To(next)
	return p.Receive(func(r *engine.Rec) {
		if w.walker.Fingerprint(p.Value) != *fingerprint {
			w.report("argument of", reader, "its function changes the value in place, but topics downstream may get the "+
				"bytes of the input record, without the change", "make the change in MapValues")
		}
		send(r)
	})
}
