//go:build scenarios && !publicapi

package catalog

import "github.com/kolkstreams/kolk/topology"

// newStrict is a variable because the latest release lacks it: see oldapi.go.
var newStrict = topology.NewStrict

// newEntries are the operators that the latest release lacks: see oldapi.go. Once a release has
// them, they move to laterEntries, or the guard of behaviour never draws them.
var newEntries []entry
