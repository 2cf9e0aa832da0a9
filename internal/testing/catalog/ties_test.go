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

func TestSessionWithOtherBoundsIsExcusedOnlyForATie(t *testing.T) {
	const sessions = "Builder.Stream Builder.Stream Stream.Merge Stream.Repartition Stream.GroupByKey " +
		"Grouped.Sessions Sessions.Count"
	for records, isExcused := range map[string]bool{"0/a@2 1/a@2": true, "0/a@2 1/a@3": false} {
		c := example(sessions, records, func(choices []choice) { choices[5].shape = session })
		c.IsStrict = true
		o, err := atRandomSpeeds(c, 0, Hooks{})
		if err != nil {
			t.Fatal(err)
		}
		last := c.nodes[len(c.nodes)-1]
		first := o.Outputs[slices.IndexFunc(o.Outputs, func(r Record) bool { return r.Topic == last.output() })]
		first.Key = slices.Concat([]byte("a"), bytesOf(epoch+1000), bytesOf(epoch+1000))
		o.Outputs, o.HaveInputsChanged = []Record{first}, true
		err = c.newJudge(o).compare(last, c.referenceFor(o.Backlog), sameSequence)
		if err == nil || errors.Is(err, errTie) != isExcused {
			t.Errorf("%s: the difference is %v; want it excused: %v", records, err, isExcused)
		}
	}
}

// This is history 7318949. The topics of patterns are named "all-", so they have the first ranks.
func TestSwapWithADirectInputIsExcusedOnlyIfItsRankIsBetweenThoseOfTheTopic(t *testing.T) {
	const (
		merged  = "Builder.StreamMatching Builder.Stream Stream.Merge"
		between = " Builder.StreamMatching Stream.OuterJoin"
		last    = " Builder.Stream Stream.OuterJoin"
	)
	for name, x := range map[string]struct {
		operators, records string
		isExcused          bool
	}{
		"tie":       {merged + " Stream.Repartition" + between, "0/a@1 4/a@1.5 1/a@2 4/a@2", true},
		"no tie":    {merged + " Stream.Repartition" + between, "0/a@1 4/a@1.5 1/a@2 4/a@1.9", false},
		"no topic":  {merged + " Stream.MapValues" + between, "0/a@1 4/a@1.5 1/a@2 4/a@2", false},
		"last rank": {merged + " Stream.Repartition" + last, "0/a@1 4/a@1.5 1/a@2 4/a@2", false},
	} {
		c, o := orderedExample(t, x.operators, x.records)
		join := c.nodes[len(c.nodes)-1]
		pairs := slices.DeleteFunc(o.Outputs, func(r Record) bool { return r.Topic != join.output() })
		pairs[1], pairs[2] = pairs[2], pairs[1]
		o.Outputs, o.HaveInputsChanged = pairs, true
		err := c.newJudge(o).compare(join, c.referenceFor(o.Backlog), sameSequence)
		if err == nil || errors.Is(err, errTie) != x.isExcused {
			t.Errorf("%s: the difference is %v; want it excused: %v", name, err, x.isExcused)
		}
	}
}
