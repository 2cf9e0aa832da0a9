// Package engine in this directory has two types of errors, which package current hands out under
// the same names. Use them from there.
//
// The package has the name of the engine because Go's name of an error's type reaches users: a dead
// letter has "*engine.PanicError" in a header, and a trace has "*engine.RecordError" as its
// exception.type. Their consumers and dashboards may compare these texts.
package engine

import (
	"fmt"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// RecordError says that a record could not be decoded, processed or written.
type RecordError struct {
	Stage     string // "decode", "process" or "produce"; "open" in the Init of a processor, and "close" in its Close
	Task      string
	Node      string
	Alias     string // see graph.Node
	Topic     string // empty in a timer
	Partition int32
	Offset    int64
	TopicID   [16]byte // zero if it is not known
	Kept      bool     // what failed had waited in an operator; the record at Offset only released it
	Err       error
}

// Error says which record failed, where, and why.
func (e *RecordError) Error() string {
	node := graph.Label(e.Node, e.Alias)
	switch {
	case e.Topic == "" && (e.Stage == "process" || e.Stage == "produce"):
		return fmt.Sprintf("%s at %q, task %s, in a timer: %v", e.Stage, node, e.Task, e.Err)
	case e.Topic == "":
		return fmt.Sprintf("%s at %q, task %s: %v", e.Stage, node, e.Task, e.Err)
	}
	return fmt.Sprintf("%s at %q, task %s, record %s/%d@%d: %v", e.Stage, node, e.Task, e.Topic, e.Partition, e.Offset,
		e.Err)
}

// Unwrap returns the cause.
func (e *RecordError) Unwrap() error { return e.Err }

// PanicError is a panic of user code, as an error.
type PanicError struct {
	Value any
	Stack []byte
}

// Error returns the panic's value as text.
func (e *PanicError) Error() string { return fmt.Sprintf("panic: %v", e.Value) }

// Unwrap returns the panic's value if it is an error.
func (e *PanicError) Unwrap() error {
	err, _ := e.Value.(error)
	return err
}
