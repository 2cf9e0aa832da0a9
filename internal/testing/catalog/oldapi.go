//go:build scenarios && publicapi

package catalog

import (
	"time"

	"github.com/kolkstreams/kolk/topology"
)

// This file stands in for newapi.go when the catalogue is compiled against a release.

var newEntries []entry

func newStrict(time.Duration) *topology.Builder { panic("the latest release has no NewStrict") }
