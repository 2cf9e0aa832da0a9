package everystate

import (
	"time"

	"github.com/kolkstreams/kolk/topology"
)

// The latest release has other names for these builders. It is compiled with
// integration/upgrade/testdata/builders.go in place of this file.

// Unordered returns the builder that replaces New of 0.7.0.
func Unordered() *topology.Builder { return topology.NewUnordered() }

// Ordered returns the builder that replaces New and Ordered of 0.7.0. The delay adds to the grace
// period of windows. With one as long as TradesIdle, their stores would be restored in longer segments.
func Ordered(delay time.Duration) *topology.Builder { return topology.NewStrict(delay) }
