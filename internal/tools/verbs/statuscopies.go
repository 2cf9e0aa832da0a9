package verbs

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/tools/output"
	"github.com/kolkstreams/kolk/internal/tools/overview"
)

// showCopies lists the tasks and standbys that get their stores from a peer.
func (v *statusVerb) showCopies(s *overview.Status) {
	hasCopies := slices.ContainsFunc(s.Tasks, func(t overview.Task) bool { return len(t.Copies) > 0 })
	if !hasCopies || v.Out.Format != output.Text {
		return
	}
	names := make(map[string]string)
	for _, in := range s.Instances {
		names[in.ID] = in.Name
	}
	v.Out.Say("")
	table := v.Out.Table("copy of task", "from", "to", "bytes", "state")
	for _, t := range s.Tasks {
		for _, c := range t.Copies {
			state := c.State
			if c.Failure != "" {
				state += ": " + c.Failure
			} else if c.Bytes < c.Total {
				state += fmt.Sprintf(", %d %%", 100*c.Bytes/max(1, c.Total))
			}
			table.Row(t.ID, cmp.Or(names[c.From], c.From), names[c.Instance], nonZero(c.Total), state)
		}
	}
	table.End()
}
