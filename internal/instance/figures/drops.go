package figures

import (
	"maps"

	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/processor"
)

// drop is an operator and a reason for which it drops records.
type drop struct {
	node   string
	reason processor.Reason
}

// dropsOf counts what a task has dropped, with 0 for what it may drop. The rate of a series that
// began with its first burst would miss that burst.
func dropsOf(t report.TaskStatus) map[drop]int64 {
	all := make(map[drop]int64)
	for _, l := range t.Losses { // operators declare these when they are built
		if !l.Forwarded {
			all[drop{l.Node.Name, processor.Reason(l.Reason)}] = 0
		}
	}
	for _, w := range t.Nodes { // the task itself drops for these reasons
		all[drop{w.Node.Name, processor.Skipped}] = 0
		if len(w.Node.Parents) == 0 {
			all[drop{w.Node.Name, processor.Ahead}] = 0
		}
		if w.Node.IsProcessor {
			all[drop{w.Node.Name, processor.Expired}] = 0
		}
		for reason, n := range w.Dropped {
			all[drop{w.Node.Name, processor.Reason(reason)}] = n
		}
	}
	return all
}

func (v *view) dropped() {
	v.eachTask(func(t report.TaskStatus, p string) {
		for d, n := range dropsOf(t) {
			v.set(float64(n), d.node, p, string(d.reason))
		}
	})
	for _, g := range v.Globals {
		all := map[string]int64{string(processor.NullKey): 0, string(processor.Skipped): 0}
		maps.Copy(all, g.Dropped)
		for reason, n := range all {
			v.set(float64(n), g.Table.Node.Name, "", reason)
		}
	}
}
