//go:build scenarios

package behaviour

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/testing/behaviour/programs"
)

// An aspect is one thing that is compared.
type aspect struct {
	facet facet
	topic string // empty for drops and endings; for a median delay, a key of Outcome.Delays
	key   string // of the results; for drops, the node and the reason
}

type facet string

// Where one facet of a key varies, the others are still compared.
const (
	records      facet = "the records"
	values       facet = "the values, in any order"
	lastValue    facet = "the last value"
	number       facet = "the number of records"
	roughNumber  facet = "the rough number of records"
	arrival      facet = "the arrival"
	medianDelay  facet = "the median delay"
	drops        facet = "the times of the drops"
	numberOfDrop facet = "the number of drops"
	endings      facet = "the end of Run"
)

func (a aspect) String() string {
	return strings.TrimSpace(fmt.Sprintf("%s: %s %s", a.facet, a.topic, a.key))
}

// of returns what an outcome has of the aspect.
func (a aspect) of(o *programs.Outcome) string {
	results := o.Results[a.topic][a.key]
	each := func(show func(programs.Result) string) (all []string) {
		for _, r := range results {
			all = append(all, show(r))
		}
		return all
	}
	allValues := each(func(r programs.Result) string { return r.Value })
	switch a.facet {
	case records:
		return fmt.Sprint(each(func(r programs.Result) string {
			return fmt.Sprintf("%s@%d/%d#%s", r.Value, r.Time, r.Partition, r.Number)
		}))
	case values:
		slices.Sort(allValues)
		return fmt.Sprint(allValues)
	case lastValue:
		if len(results) == 0 {
			return "null" // to a table, a row that never came is like a deleted one
		}
		return allValues[len(results)-1]
	case number, roughNumber:
		return fmt.Sprint(len(results))
	case arrival:
		return fmt.Sprint(each(func(r programs.Result) string { return fmt.Sprint(r.CameAt) }), " ms")
	case medianDelay:
		return fmt.Sprint(o.Delays[a.topic], " ms")
	case drops:
		return fmt.Sprint(slices.Sorted(slices.Values(o.Drops[a.key])))
	case numberOfDrop:
		return fmt.Sprint(len(o.Drops[a.key]))
	}
	return strings.Join(o.Endings, "; ")
}

// comparison has the runs of one program so far.
type comparison struct {
	release, code []*programs.Outcome
}

// aspects returns all that any run has, in a fixed order.
func (c *comparison) aspects() []aspect {
	all := map[aspect]bool{{facet: endings}: true}
	for _, o := range slices.Concat(c.release, c.code) {
		for topic, keys := range o.Results {
			for key := range keys {
				for _, f := range []facet{records, values, lastValue, number, roughNumber, arrival} {
					all[aspect{f, topic, key}] = true
				}
			}
		}
		for of := range o.Delays {
			all[aspect{medianDelay, of, ""}] = true
		}
		for kind := range o.Drops {
			all[aspect{drops, "", kind}], all[aspect{numberOfDrop, "", kind}] = true, true
		}
	}
	return slices.SortedFunc(maps.Keys(all), func(a, b aspect) int {
		return cmp.Or(cmp.Compare(a.topic, b.topic), cmp.Compare(a.key, b.key), cmp.Compare(a.facet, b.facet))
	})
}

// varies reports whether the runs of the release differ in an aspect.
func (c *comparison) varies(a aspect) bool {
	first := a.of(c.release[0])
	return slices.ContainsFunc(c.release[1:], func(o *programs.Outcome) bool { return a.of(o) != first })
}

// deviates reports whether a run of the code does something that the release does not.
func (c *comparison) deviates(a aspect, o *programs.Outcome) bool {
	results := o.Results[a.topic][a.key]
	holdsForAll := func(holds func(released []programs.Result) bool) bool {
		return !slices.ContainsFunc(c.release, func(r *programs.Outcome) bool { return !holds(r.Results[a.topic][a.key]) })
	}
	switch a.facet {
	case roughNumber:
		return holdsForAll(func(released []programs.Result) bool { return len(results) > 2*len(released)+1 }) ||
			holdsForAll(func(released []programs.Result) bool { return len(released) > 2*len(results)+1 })
	case arrival:
		return !slices.ContainsFunc(c.release, func(r *programs.Outcome) bool {
			return !hasMuchLater(results, r.Results[a.topic][a.key], steadyPause(r))
		})
	case medianDelay:
		isExcusedBy := func(r *programs.Outcome) bool { return isAboutAsQuick(o, r, a.topic) }
		return !slices.ContainsFunc(c.release, isExcusedBy)
	}
	return a.of(o) != a.of(c.release[0]) && !c.varies(a)
}

// isAboutAsQuick reports whether a median delay is at most one and a half times that of the
// release. Five milliseconds more allow for the delays of requests, where the median is near zero.
// If only one run has the delay, something did not happen in the other, such as the calls of Peek.
func isAboutAsQuick(o, released *programs.Outcome, of string) bool {
	delay, isMeasured := o.Delays[of]
	usual, wasMeasured := released.Delays[of]
	return isMeasured == wasMeasured && delay <= usual*3/2+5
}

// steadyPause returns the longest time without any result in steady traffic, and else 0. The commits
// of two builds drift apart there, so either may have a result one commit after the other.
func steadyPause(o *programs.Outcome) (longest int64) {
	if len(o.Delays) == 0 {
		return 0
	}
	var times []int64
	for _, keys := range o.Results {
		for _, results := range keys {
			for _, r := range results {
				times = append(times, r.CameAt)
			}
		}
	}
	slices.Sort(times)
	for i := 1; i < len(times); i++ {
		longest = max(longest, times[i]-times[i-1])
	}
	return longest
}

// hasMuchLater reports whether a result came over a second later than with the release, and a
// quarter of the release's wait. A pause of the release that is longer takes the place of the second.
// If their numbers differ, only the first and the last correspond.
func hasMuchLater(results, released []programs.Result, pause int64) bool {
	if len(results) == 0 || len(released) == 0 {
		return false
	}
	if len(results) != len(released) {
		results = []programs.Result{results[0], results[len(results)-1]}
		released = []programs.Result{released[0], released[len(released)-1]}
	}
	for i, r := range results {
		if r.CameAt > released[i].CameAt+max(1000, pause)+released[i].Waited/4 {
			return true
		}
	}
	return false
}

// differences returns the aspects in which most runs of the code deviate. One run would not do:
// among many programs, some always have an outcome that the release has too, but rarely.
func (c *comparison) differences() (all []aspect) {
	for _, a := range c.aspects() {
		if c.holdsInMostRuns(func(o *programs.Outcome) bool { return c.deviates(a, o) }) {
			all = append(all, a)
		}
	}
	return all
}

// holdsInMostRuns reports whether something is true of more than half of the runs of the code.
func (c *comparison) holdsInMostRuns(holds func(*programs.Outcome) bool) bool {
	runs := 0
	for _, o := range c.code {
		if holds(o) {
			runs++
		}
	}
	return 2*runs > len(c.code)
}

// show describes a difference.
func (c *comparison) show(a aspect) string {
	i := slices.IndexFunc(c.code, func(o *programs.Outcome) bool { return c.deviates(a, o) })
	text := fmt.Sprintf("%v\n    release: %.400s\n    code:    %.400s", a, a.of(c.release[0]), a.of(c.code[i]))
	if a.facet == endings {
		text += fmt.Sprint("\n    errors:  ", slices.Concat(c.release[0].Errors, c.code[i].Errors))
	}
	return text
}
