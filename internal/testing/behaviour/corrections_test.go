//go:build scenarios

package behaviour

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/testing/behaviour/programs"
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
var corrections []correction

// isCorrected reports whether a correction excuses a difference.
func isCorrected(release string, p programs.Description, c *comparison, a aspect) bool {
	return slices.ContainsFunc(corrections, func(x correction) bool { return x.release == release && x.excuses(p, c, a) })
}
