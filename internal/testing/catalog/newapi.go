//go:build scenarios && !publicapi

package catalog

import "github.com/kolkstreams/kolk/topology"

// This file has the operators that the latest release lacks: see oldapi.go.

var newEntries = []entry{
	{"Table.SkipUnchanged", oneTable, aTable, 0, func(s site) any {
		return s.table(0).MapValues(coarse).SkipUnchanged()
	}, onlyChanges},
}

// RepartitionAs hashes as librdkafka does.
func (site) RepartitionAs(all stream, name string, opts ...topology.GroupOption) stream {
	return all.RepartitionAs(name, topology.Librdkafka, opts...)
}
