//go:build scenarios

package simulator

import (
	"errors"
	"strings"
	"testing"
)

// The nodes a, b and c are a chain, and x is beside them.
func TestDifferenceOfVersionsExcusesOnlyWhatIsBehindOneSide(t *testing.T) {
	topics := []string{"a", "b", "c", "x"}
	isBehind := func(topic, other string) bool { return topic != "x" && topic > other }
	for name, c := range map[string]struct {
		sides             map[string]int
		replaced, excused string
	}{
		"equal":                 {},
		"one side":              {map[string]int{"b": 1}, "", "c"},
		"both sides":            {map[string]int{"b": 2}, "abcx", ""},
		"one side behind both":  {map[string]int{"a": 2, "b": 1}, "abcx", ""},
		"both sides behind one": {map[string]int{"a": 1, "b": 2}, "", "bc"},
		"one side beside both":  {map[string]int{"b": 1, "x": 2}, "ax", "c"},
	} {
		replaced, excused := (&handover{sides: c.sides}).judge(topics, isBehind)
		if strings.Join(replaced, "") != c.replaced || strings.Join(excused, "") != c.excused {
			t.Errorf("%s: %q are replaced, and %q excused; want %q and %q", name, replaced, excused, c.replaced, c.excused)
		}
	}
}

func TestOnlyVerdictsOnResultsAreExcused(t *testing.T) {
	v := versions{excused: []string{"out-n03"}}
	for verdict, want := range map[string]bool{
		"n02 = Throttle(n01): lost": false, "n03 = Final(n02): wrong": true, "n03 has dropped a record": false,
	} {
		if got := v.explains(errors.New(verdict)); got != want {
			t.Errorf("%q is explained: %v", verdict, got)
		}
	}
}

func TestOnlyADifferenceOnTheWayBackExcusesAReader(t *testing.T) {
	h := handover{sides: map[string]int{"a": 2, "b": 2, "c": 1}, onWayBack: []string{"b", "c"}}
	got := h.readers([]string{"a", "b"}, func(topic string) []string { return []string{"behind " + topic} })
	if len(got) != 1 || got[0] != "behind b" {
		t.Errorf("%q are excused", got)
	}
}
