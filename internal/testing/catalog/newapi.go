//go:build scenarios && !publicapi

package catalog

// newEntries are the operators that the latest release lacks: see oldapi.go. Once a release has
// them, they move to laterEntries, or the guard of behaviour never draws them.
var newEntries []entry
