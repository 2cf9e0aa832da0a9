//go:build scenarios

package behaviour

import (
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/testing/behaviour/programs"
)

// A correction is a wrong result of a release. It excuses the differences that follow from the fix.
type correction struct {
	release string
	wrong   string
	// example must differ, or the entry is outdated.
	example programs.Name
	excuses func(p programs.Description, a aspect) bool
}

// corrections is emptied at each release.
var corrections = []correction{
	{"c69c8e81", "a foreign-key join repeats its last result for each earlier update",
		programs.Name{Family: "shipments", Seed: 2}, followsFromRepeats},
}

// followsFromRepeats excuses the outputs downstream of a foreign-key join. Their last values must
// stay, unless updates become events on the way, which may be counted.
func followsFromRepeats(p programs.Description, a aspect) bool {
	has := func(operators []string, endings ...string) bool {
		return slices.ContainsFunc(operators, func(name string) bool {
			return slices.ContainsFunc(endings, func(ending string) bool { return strings.HasSuffix(name, ending) })
		})
	}
	before := p.Operators[a.topic]
	switch {
	case a.facet == endings || a.facet == arrival:
		return false
	case p.Family == "every-state":
		return strings.HasPrefix(a.key, `"foreign `) && a.facet != lastValue
	case !has(before, "JoinForeign"):
		return false
	}
	return a.facet != lastValue || has(before, "Table.Stream", "Table.Changes")
}

// correctionOf returns the correction that excuses a difference, or nil.
func correctionOf(release string, p programs.Description, a aspect) *correction {
	for i, c := range corrections {
		if c.release == release && c.excuses(p, a) {
			return &corrections[i]
		}
	}
	return nil
}
