package engine

import (
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// PendingWork calls visit for each operator that holds something back, with the event time at which
// the first of it is due.
func (t *Task) PendingWork(visit func(n *graph.Node, due int64)) (err error) {
	defer t.recoverError("process", &err)
	t.pin()
	for _, p := range t.eventTimers {
		if p.hasPending() {
			visit(p.Node, p.Due())
		}
	}
	return nil
}
