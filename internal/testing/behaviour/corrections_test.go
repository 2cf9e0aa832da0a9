//go:build scenarios

package behaviour

import (
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/testing/behaviour/programs"
	"github.com/kolkstreams/kolk/internal/testing/catalog"
)

// A correction is a wrong result of a release. It excuses the differences that follow from the fix.
type correction struct {
	release string
	wrong   string
	// example must differ, or the entry is outdated.
	example programs.Name
	excuses func(p programs.Description, c *comparison, a aspect) bool
}

// corrections is emptied at each release.
var corrections = []correction{
	{"c69c8e81", "a foreign-key join repeats its last result for each earlier update",
		programs.Name{Family: "shipments", Seed: 2}, followsFromRepeats},
	{"c69c8e81", "with Ordered, the end of one wait for MaxIdle also releases the records that have only just come",
		programs.Name{Family: "catalogue", Seed: 145}, followsFromWholeWaits},
	{"c69c8e81", "the repeats of a foreign-key join cause stale responses in the next one",
		programs.Name{Family: "catalogue", Seed: 815878068}, hasFewerStaleResponses},
	{"c69c8e81", "records that a wait releases too early share a commit, so OnCommit merges their updates",
		programs.Name{Family: "catalogue", Seed: 815877769}, followsFromOtherCommits},
	{"c69c8e81", "records that a wait releases too early overtake those that go round a cycle",
		programs.Name{Family: "catalogue", Seed: 815877932}, followsFromRaceInCycle},
}

// followsFromRepeats excuses the outputs downstream of a foreign-key join. Each key must end with
// the same value, and have no more results than before. That does not hold where the rows on the
// way to the last one matter: as events, which may be counted, or to the records that look them up.
func followsFromRepeats(p programs.Description, c *comparison, a aspect) bool {
	inner, hasInner := p.Outputs[a.topic]["Table.JoinForeign"]
	left, hasLeft := p.Outputs[a.topic]["Table.LeftJoinForeign"]
	isDownstream := hasInner || hasLeft || p.Family == "every-state" && strings.HasPrefix(a.key, `"foreign `)
	everyRowMatters := slices.ContainsFunc(slices.Concat(inner, left), seesEveryRow)
	switch {
	case !isDownstream:
		return false
	case a.facet == arrival:
		// A key's first result may be one that is gone. And a result that counted the repeats was wrong,
		// however early it came.
		wasWrong := c.holdsInMostRuns(func(o *programs.Outcome) bool {
			return c.deviates(aspect{lastValue, a.topic, a.key}, o)
		})
		return everyRowMatters && (wasWrong || lacksResultsAndEndsInTime(c, a))
	case everyRowMatters:
		return hasResults(c, a.topic)
	}
	return a.facet != lastValue && mostResults(c.code, a) <= mostResults(c.release, a)
}

// hasResults reports whether the code has sent anything to a topic. No correction empties one.
func hasResults(c *comparison, topic string) bool {
	return slices.ContainsFunc(c.code, func(o *programs.Outcome) bool { return len(o.Results[topic]) > 0 })
}

// seesEveryRow reports whether the intermediate rows of a table matter to an operator.
func seesEveryRow(operator string) bool {
	return operator == "Table.Stream" || operator == "Table.Changes" || strings.Contains(operator, "JoinTable")
}

// hasFewerStaleResponses excuses the count of the responses that a foreign-key join drops because
// their row has changed since. They are no results.
func hasFewerStaleResponses(p programs.Description, c *comparison, a aspect) bool {
	hasSeveralJoins := strings.Count(p.Story, "JoinForeign(") > 1
	if !hasSeveralJoins || a.topic != "" || !strings.HasSuffix(a.key, "-subscription-response-resolver stale") {
		return false
	}
	return c.holdsInMostRuns(func(o *programs.Outcome) bool { return len(o.Drops[a.key]) < len(c.release[0].Drops[a.key]) })
}

// followsFromOtherCommits excuses which updates OnCommit sends, as the manual leaves that to
// timing. A table must end with the same rows.
func followsFromOtherCommits(p programs.Description, c *comparison, a aspect) bool {
	after, hasOnCommit := p.Outputs[a.topic]["Table.OnCommit"]
	if !p.IsOrdered || !p.HasMaxIdle || !hasOnCommit || a.facet == arrival || !hasResults(c, a.topic) {
		return false
	}
	return a.facet != lastValue || slices.ContainsFunc(after, seesEveryRow)
}

// followsFromRaceInCycle excuses the results that Ordered does not cover because of a cycle. That
// of a foreign-key join is left to the stricter followsFromWholeWaits.
func followsFromRaceInCycle(p programs.Description, c *comparison, a aspect) bool {
	_, hasInner := p.Outputs[a.topic]["Table.JoinForeign"]
	_, hasLeft := p.Outputs[a.topic]["Table.LeftJoinForeign"]
	isRacing := p.Family == "catalogue" && p.IsOrdered && p.HasMaxIdle && !hasInner && !hasLeft
	if !isRacing || a.facet == arrival || !hasResults(c, a.topic) {
		return false
	}
	return catalog.DrawReleased(p.Seed).FollowsCycle(a.topic)
}

// followsFromWholeWaits excuses further intermediate results downstream of a foreign-key join. That
// skips updates which are processed in one moment, as those were that the release let go too early.
// Each key must end with the same value, and have at most about twice as many results. Final
// results of such updates come in other batches, so only their average must be in time.
func followsFromWholeWaits(p programs.Description, c *comparison, a aspect) bool {
	inner, hasInner := p.Outputs[a.topic]["Table.JoinForeign"]
	left, hasLeft := p.Outputs[a.topic]["Table.LeftJoinForeign"]
	if !p.IsOrdered || !p.HasMaxIdle || !hasInner && !hasLeft {
		return false
	}
	holdsAgainstARun := func(holds func(o, released *programs.Outcome) bool) bool {
		return c.holdsInMostRuns(func(o *programs.Outcome) bool {
			return slices.ContainsFunc(c.release, func(r *programs.Outcome) bool { return holds(o, r) })
		})
	}
	switch a.facet {
	case records, values, number:
		return holdsAgainstARun(func(o, r *programs.Outcome) bool {
			return addsUpdates(o.Results[a.topic][a.key], r.Results[a.topic][a.key])
		})
	case arrival:
		isFinal := slices.Contains(slices.Concat(inner, left), "WindowTable.Final")
		return isFinal && holdsAgainstARun(func(o, r *programs.Outcome) bool {
			return meanAge(o.Results[a.topic]) <= meanAge(r.Results[a.topic])
		})
	}
	return false
}

// meanAge compares the delays of two outputs: it is the mean of arrival less event time, in ms.
func meanAge(byKey map[string][]programs.Result) int64 {
	var sum, n int64
	for _, results := range byKey {
		for _, r := range results {
			sum, n = sum+r.CameAt-r.Time, n+1
		}
	}
	return sum / max(n, 1)
}

// addsUpdates reports whether there are more results than released ones, and none repeats the one
// before it.
func addsUpdates(results, released []programs.Result) bool {
	isRepeat := func(a, b programs.Result) bool { return a.Value == b.Value && a.Time == b.Time }
	hasRepeats := len(slices.CompactFunc(slices.Clone(results), isRepeat)) < len(results)
	return len(released) > 0 && len(results) > len(released) && !hasRepeats
}

// lacksResultsAndEndsInTime reports whether most runs of the code have fewer results for a key than
// a run of the release, and a last one that is not much later.
func lacksResultsAndEndsInTime(c *comparison, a aspect) bool {
	return c.holdsInMostRuns(func(o *programs.Outcome) bool {
		results := o.Results[a.topic][a.key]
		return slices.ContainsFunc(c.release, func(r *programs.Outcome) bool {
			released := r.Results[a.topic][a.key]
			lacksSome := len(results) > 0 && len(results) < len(released)
			return lacksSome && !hasMuchLater(results[len(results)-1:], released[len(released)-1:])
		})
	})
}

func mostResults(runs []*programs.Outcome, a aspect) (most int) {
	for _, o := range runs {
		most = max(most, len(o.Results[a.topic][a.key]))
	}
	return most
}

// isCorrected reports whether a correction excuses a difference.
func isCorrected(release string, p programs.Description, c *comparison, a aspect) bool {
	return slices.ContainsFunc(corrections, func(x correction) bool { return x.release == release && x.excuses(p, c, a) })
}
