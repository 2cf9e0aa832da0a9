//go:build scenarios && !publicapi

package catalog

import "github.com/kolkstreams/kolk/topology"

// This file has the operators that the latest release lacks: see oldapi.go.

// RepartitionAs hashes as librdkafka does.
func (site) RepartitionAs(all stream, name string, opts ...topology.GroupOption) stream {
	return all.RepartitionAs(name, topology.Librdkafka, opts...)
}
