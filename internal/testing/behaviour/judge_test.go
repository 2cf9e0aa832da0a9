//go:build scenarios

package behaviour

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/testing/behaviour/programs"
)

// outcomeOf returns a run whose only key has these values, all at the same moment.
func outcomeOf(values string, cameAt int64) *programs.Outcome {
	var results []programs.Result
	for value := range strings.FieldsSeq(values) {
		results = append(results, programs.Result{Value: value, CameAt: cameAt, Waited: 200})
	}
	return &programs.Outcome{Results: map[string]map[string][]programs.Result{"out": {"k": results}}}
}

func inTurns(all ...*programs.Outcome) func(int) *programs.Outcome {
	return func(attempt int) *programs.Outcome { return all[attempt%len(all)] }
}

func TestDifferencesFailUnlessTheReleaseVaries(t *testing.T) {
	type runs = []*programs.Outcome
	plain, dropping, ending := outcomeOf("a b", 200), outcomeOf("a b", 200), outcomeOf("a b", 200)
	dropping.Drops, ending.Endings = map[string][]int64{"join late": {7}}, []string{"Run ends by itself"}
	delayed := func(median int64) *programs.Outcome {
		o := outcomeOf("a b", 200)
		o.Delays = map[string]int64{"Peek": median}
		return o
	}
	steady := func(secondAt int64) *programs.Outcome {
		o := outcomeOf("a b", 200)
		o.Results["out"]["k"][1].CameAt, o.Delays = secondAt, map[string]int64{"out": 700}
		return o
	}
	varied := runs{outcomeOf("a c", 200), outcomeOf("b c", 3000), outcomeOf("c", 200)}
	for name, c := range map[string]struct {
		release, code runs
		want          []facet
	}{
		"equal":                     {runs{plain}, runs{plain}, nil},
		"another order":             {runs{plain}, runs{outcomeOf("b a", 200)}, []facet{lastValue, records}},
		"a repeat":                  {runs{plain}, runs{outcomeOf("a b b", 200)}, []facet{number, records, values}},
		"a drop":                    {runs{plain}, runs{dropping}, []facet{numberOfDrop, drops}},
		"an end":                    {runs{plain}, runs{ending}, []facet{endings}},
		"a little later":            {runs{plain}, runs{outcomeOf("a b", 1200)}, nil},
		"much later":                {runs{plain}, runs{outcomeOf("a b", 1300)}, []facet{arrival}},
		"one slow commit later":     {runs{steady(1600)}, runs{steady(3000)}, nil},
		"two slow commits later":    {runs{steady(1600)}, runs{steady(4400)}, []facet{arrival}},
		"much earlier":              {runs{outcomeOf("a b", 9000)}, runs{plain}, nil},
		"within the variation":      {varied, runs{outcomeOf("d d c", 3500)}, nil},
		"another last value":        {varied, runs{outcomeOf("a d", 200)}, []facet{lastValue}},
		"far more than in any":      {varied, runs{outcomeOf("c c c c c c", 200)}, []facet{roughNumber}},
		"a median within its ratio": {runs{delayed(100)}, runs{delayed(150)}, nil},
		"a doubled median":          {runs{delayed(100)}, runs{delayed(200)}, []facet{medianDelay}},
		"a median near zero":        {runs{delayed(0)}, runs{delayed(2)}, nil},
		"a sleep before Peek":       {runs{delayed(0)}, runs{delayed(43)}, []facet{medianDelay}},
		"a shorter median":          {runs{delayed(100)}, runs{delayed(0)}, nil},
		"no call of Peek":           {runs{delayed(100)}, runs{plain}, []facet{medianDelay}},
	} {
		_, open := judge("", programs.Description{}, inTurns(c.release...), inTurns(c.code...))
		var got []facet
		for _, a := range open {
			got = append(got, a.facet)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: the differences are %q, want %q", name, got, c.want)
		}
	}
}

func TestCorrectionExcusesOnlyItsAspectsAndRelease(t *testing.T) {
	listed := corrections
	defer func() { corrections = listed }()
	corrections = []correction{{release: "with repeats", wrong: "results are repeated",
		excuses: func(_ programs.Description, _ *comparison, a aspect) bool { return a.facet != lastValue }}}
	for _, c := range []struct {
		release, values string
		want            int
	}{{"with repeats", "b", 0}, {"with repeats", "a", 1}, {"another", "b", 3}} {
		_, open := judge(c.release, programs.Description{},
			inTurns(outcomeOf("b b", 200)), inTurns(outcomeOf(c.values, 200)))
		if len(open) != c.want {
			t.Errorf("%+v: the differences are %v", c, open)
		}
	}
}

func TestChanceIsNoDifference(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	usual, rare := outcomeOf("a", 200), outcomeOf("b", 200)
	for range 2000 {
		percent := r.IntN(50)
		run := func(int) *programs.Outcome {
			if r.IntN(100) < percent {
				return rare
			}
			return usual
		}
		if _, open := judge("", programs.Description{}, run, run); len(open) > 0 {
			t.Fatalf("an outcome that both builds have in %d %% of their runs is a difference: %v", percent, open)
		}
	}
}
