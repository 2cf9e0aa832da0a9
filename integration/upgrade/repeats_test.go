package upgrade

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// repeats says what a run may have in addition to the results of an uninterrupted one.
type repeats int

const (
	// noRepeats is for exactly-once.
	noRepeats repeats = iota
	// repeatedResults is for at-least-once: a result may come several times.
	repeatedResults
	// repeatedRecords is for at-least-once after a failed commit. Repartition topics may then have
	// records twice, which the aggregates downstream count twice.
	repeatedRecords
)

func (r *run) repeats() repeats {
	hasRolledBack := func(in *instance) bool {
		return in.said("transaction not committed") || in.said("the records are processed again")
	}
	switch {
	case !r.atLeastOnce:
		return noRepeats
	case slices.ContainsFunc(r.instances, hasRolledBack):
		return repeatedRecords
	}
	return repeatedResults
}

// diff compares sorted results. As a rule, each wanted result needs one of its own in got.
func (mode repeats) diff(want, got []string) string {
	if mode == noRepeats {
		return cmp.Diff(want, got)
	}
	accepts := func(wanted, line string) bool {
		return line == wanted || mode == repeatedRecords && mayCountTwice(wanted, line)
	}
	var diff strings.Builder
	surplus := slices.Clone(got)
	for _, wanted := range want {
		matches := func(line string) bool { return accepts(wanted, line) }
		// Min and Max send only changes. A score that was added twice outlives its row, and hides some.
		isExtreme := strings.HasPrefix(wanted, "min ") || strings.HasPrefix(wanted, "max ")
		mayBeHidden := isExtreme && mode == repeatedRecords
		if mayBeHidden && slices.ContainsFunc(got, matches) {
			continue
		}
		i := slices.IndexFunc(surplus, matches)
		if i < 0 {
			fmt.Fprintln(&diff, "-", wanted)
			continue
		}
		surplus = slices.Delete(surplus, i, i+1)
	}
	for _, line := range surplus {
		if !slices.ContainsFunc(want, func(wanted string) bool { return accepts(wanted, line) }) {
			fmt.Fprintln(&diff, "+", line)
		}
	}
	return diff.String()
}

// mayCountTwice reports whether a wanted result can become line if a repartition topic repeats records.
func mayCountTwice(wanted, line string) bool {
	kind, _, _ := strings.Cut(wanted, " ")
	if !strings.HasPrefix(line, kind+" ") {
		return false
	}
	a, b := strings.Split(wanted, " "), strings.Split(line, " ")
	isLarger := func(field int) bool {
		return len(a) == len(b) && slices.Equal(a[:field], b[:field]) && number(b[field]) > number(a[field])
	}
	switch kind {
	case "last-hot", "last-no-values", "last-partials": // kind, key, count
		return isLarger(2)
	case "regroup", "called", "regrouped": // kind, key, window, count
		return isLarger(3)
	case "last-grouped", "min", "max": // these may also subtract a row twice
		return a[1] == b[1]
	}
	return false
}

// number returns a count, which is written as 3, {3 or xxx.
func number(field string) (n int) {
	_, err := fmt.Sscan(strings.TrimPrefix(field, "{"), &n)
	if err != nil {
		return strings.Count(field, "x")
	}
	return n
}

func TestRepeatsAreAcceptedAndLossesAreNot(t *testing.T) {
	const never = repeatedRecords + 1
	for _, c := range []struct {
		want, got    string
		acceptedFrom repeats
	}{
		{"count A 1,count A 2", "count A 1,count A 2", noRepeats},
		{"count A 1,count A 2", "count A 1,count A 1,count A 2", repeatedResults},
		{"last-hot a 9", "last-hot a 10", repeatedRecords},
		{"last-partials a {9 40}", "last-partials a {10 35}", repeatedRecords},
		{"regrouped all 0-50 xx", "regrouped all 0-50 xxx", repeatedRecords},
		{"last-grouped A 1", "last-grouped A 0", repeatedRecords},
		{"max p 1,max p 2", "max p 2", repeatedRecords},

		{"count A 1,count A 2", "count A 2", never},
		{"count A 1,count A 2", "count A 1,count A 1", never}, // the state is lost
		{"dedup A a,dedup A a", "dedup A a", never},
		{"count A 1", "count A 1,count A 2", never}, // a rollback also takes the store back
		{"last-hot a 10", "last-hot a 9", never},
		{"last-hot a 9", "last-hot b 10", never},
		{"last-partials a {9 40}", "last-partials a {9 35}", never},
		{"regrouped all 0-50 xx", "regrouped all 0-50 x", never},
		{"called all 0-50 1,called all 50-100 1", "called all 0-50 2,called all 0-50 2", never},
		{"last-grouped A 1,last-grouped B 1", "last-grouped A 2", never},
		{"max p 1,max q 2", "max p 1", never},
	} {
		for mode := range never {
			diff := mode.diff(strings.Split(c.want, ","), strings.Split(c.got, ","))
			if isAccepted := diff == ""; isAccepted != (mode >= c.acceptedFrom) {
				t.Errorf("mode %d, %q for %q: accepted is %t\n%s", mode, c.got, c.want, isAccepted, diff)
			}
		}
	}
}
