package engine

import "github.com/kolkstreams/kolk/internal/engine/meta"

// inheritClocks sets the clocks that have moved here with a new repartition topic: see Env.Former.
func (t *Task) inheritClocks(input int) {
	for _, c := range t.taskClocks {
		name := meta.InheritedClock(c.gate.name, t.Sub.Inputs[input].Topic)
		if at, ok := t.env.Former.Clocks[name]; ok {
			*c.now = max(*c.now, at)
		}
	}
}
