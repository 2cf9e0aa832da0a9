package clocks

import (
	"cmp"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// HeldClock is a clock that is behind its records.
type HeldClock struct {
	Node          *graph.Node // of the operator, or the source of a watermark that no clock of the task needs
	Now, Received int64       // ms
	By            progress.Cause
}

// HeldClocks returns the clocks that a limit holds back.
func (view View) HeldClocks() (all []HeldClock) {
	for _, g := range view.limits.active {
		c := HeldClock{Node: g.node, Now: g.limit, Received: view.agenda.newest}
		if g.time != nil {
			c.Now, c.Received = max(g.limit, g.time.Now()), g.time.Received()
		}
		// Rows do not lead a join. One that is newer than the stream would show the join as held
		// back, and blame MaxIdle. See TestRowThatIsNewerThanTheStreamHoldsNoClockBack.
		if g.node != nil && g.node.Rows != nil {
			c.Received = min(c.Received, view.limits.newestKnown(g, g.Lenders(false)))
		}
		isClockOrInput := g.time != nil || g.input >= 0
		if c.Now < c.Received && c.Node != nil && isClockOrInput {
			c.By = view.causeOf(g)
			all = append(all, c)
		}
	}
	return all
}

func (view View) causeOf(g *gate) progress.Cause {
	k := g.least(func(i int) int64 { return view.limits.watermarkOf(g, i) }).By
	if k < 0 {
		return progress.Cause{}
	}
	inputs := g.origins[k].inputs
	if len(inputs) == 0 {
		return progress.Cause{Holder: g.formula.Terms[k].Node}
	}
	i := slices.MinFunc(inputs, func(a, b int) int {
		return cmp.Compare(view.limits.watermarkOf(g, a), view.limits.watermarkOf(g, b))
	})
	// A survey's cause does not count while the task itself has yet to read up to that survey.
	if by := g.watermarks[i].by; by != (progress.Cause{}) && view.limits.limitAfter(g, false, 0) <= g.limit {
		return by
	}
	return progress.Cause{TopicPartition: view.partitionOf(i)}
}

// Standing returns how far the task that reads a partition has come, in ms, and whether it has
// nothing left to read there.
func (view View) Standing(at progress.TopicPartition) (time int64, isQuiet bool) {
	if i := slices.Index(view.env.Topics, at.Topic); i >= 0 && at.Partition == view.env.Partition {
		return view.queues.PartitionTime(i), view.queues.IsAtEnd(i)
	}
	if view.limits.surveys.last == nil {
		return -1, false
	}
	return view.limits.surveys.last.Standing(at)
}
