//go:build scenarios

package catalog

import (
	"errors"
	"fmt"
	"slices"
	"testing"
)

// The suppressed rows of a table go through a topic, and then look that table up.
const ownRows = "Builder.Table/TTL Table.Suppress Table.To Table.LeftJoinForeign"

func joinOf(left, right int) func([]choice) {
	return func(choices []choice) { choices[len(choices)-1].from = []int{left, right} }
}

func TestEndMayFailOnlyBehindAClockThatWaitsForALaterTopic(t *testing.T) {
	const timers = "Builder.Stream Stream.ProcessValues/timers Builder.Stream Stream.InOrder Stream.To Stream.Merge"
	for name, row := range map[string]struct {
		operators, named string
		join             func([]choice)
		isExpected       bool
	}{
		"a TTL that its own rows read": {ownRows, "n01", joinOf(2, 0), true},
		"a timer in the topic's task":  {timers, "n01", joinOf(1, 4), true},
		"a timer in another task":      {timers, "n01", joinOf(4, 4), false},
		"an operator without a clock":  {timers, "n03", joinOf(1, 4), false},
		"no TTL":                       {"Builder.Table Table.Suppress Table.To Table.LeftJoinForeign", "n01", joinOf(2, 0), false},
		"no topic":                     {"Builder.Table/TTL Table.Suppress Table.LeftJoinForeign", "n01", joinOf(1, 0), false},
		"a topic that the TTL does not wait for": {"Builder.Table/TTL Table.Suppress Table.To Builder.Table " +
			"Table.LeftJoinForeign", "n01", joinOf(2, 3), false},
	} {
		c := example(row.operators, "0/a@0", row.join)
		top, _ := build(t, c)
		err := fmt.Errorf("operator %q still holds results that are due", row.named)
		if got := c.ExpectsAtEnd(top, err); got != row.isExpected {
			t.Errorf("%s: got %v, want %v", name, got, row.isExpected)
		}
		if c.ExpectsAtEnd(top, errors.New(`operator "n01" has failed`)) {
			t.Errorf("%s: another error is expected too", name)
		}
	}
}

func TestReferenceWhoseEndFailsStillDemandsItsEarlierResults(t *testing.T) {
	c := example("Builder.Stream Stream.InOrder "+ownRows, "0/a@0 2/a@0 0/b@100 2/b@100", joinOf(4, 2))
	c.IsStrict = true
	o, err := atRandomSpeeds(c, 0, Hooks{})
	if err != nil {
		t.Fatal(err)
	}
	if !c.referenceFor(0).lacksEnd {
		t.Fatal("the end of the reference has not failed")
	}
	if err := c.newJudge(without(o, "out-n01")).judgeOrder(); !errors.Is(err, ErrMissing) {
		t.Errorf("without the sorted record, the verdict is %v", err)
	}
	for topic, isRight := range map[string]bool{"out-n01": true, "out-n00": false} {
		more := o
		more.Outputs = append(slices.Clone(o.Outputs),
			Record{Topic: topic, Key: []byte("b"), Value: bytesOf(4), Time: epoch + 100_000})
		if err := c.newJudge(more).judgeOrder(); (err == nil) != isRight {
			t.Errorf("with a further result in %s, the verdict is %v", topic, err)
		}
	}
}
