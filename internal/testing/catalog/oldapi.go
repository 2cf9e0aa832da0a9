//go:build scenarios && publicapi

package catalog

// This file stands in for newapi.go when the catalogue is compiled against a release.

var newEntries []entry
