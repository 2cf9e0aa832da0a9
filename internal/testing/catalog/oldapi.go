//go:build scenarios && publicapi

package catalog

import "github.com/kolkstreams/kolk/topology"

// This file stands in for newapi.go when the catalogue is compiled against a release.

var newEntries []entry

// RepartitionAs hashes as librdkafka does.
func (site) RepartitionAs(all stream, name string, opts ...topology.GroupOption) stream {
	return all.RepartitionBy(name, func(k string, _ int64, n int) int { return place(k, n, true) }, opts...)
}
