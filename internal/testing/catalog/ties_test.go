//go:build scenarios

package catalog

import (
	"errors"
	"slices"
	"testing"
)

func TestSwapIsExcusedOnlyForATieAtATopicAfterInputsHaveChanged(t *testing.T) {
	const merged = "Builder.Stream Builder.Stream Stream.Merge"
	for name, x := range map[string]struct {
		operators, records    string
		hasChanged, isExcused bool
	}{
		"tie":       {merged + " Stream.Repartition", "0/a@2 1/a@2", true, true},
		"no deploy": {merged + " Stream.Repartition", "0/a@2 1/a@2", false, false},
		"no tie":    {merged + " Stream.Repartition", "0/a@2 1/a@3", true, false},
		"no topic":  {merged, "0/a@2 1/a@2", true, false},
		"partition": {merged + " Stream.Repartition", "0/a@2 0/a@2", true, false},
	} {
		c, o := orderedExample(t, x.operators, x.records)
		o.HaveInputsChanged = x.hasChanged
		slices.Reverse(o.Outputs)
		err := c.newJudge(o).compare(c.nodes[len(c.nodes)-1], c.referenceFor(o.Backlog), sameSequence)
		if err == nil || errors.Is(err, errTie) != x.isExcused {
			t.Errorf("%s: the difference is %v; want it excused: %v", name, err, x.isExcused)
		}
	}
}
