package catalog

import (
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// history is longer than any input, so no version is forgotten.
const history = 3650 * day

var sourceEntries = []entry{
	{"Builder.Stream", nil, aStream, 0, func(s site) any { return s.b.Stream(s.source()) }, read},
	{"Builder.StreamMatching", nil, aStream, 0, func(s site) any {
		return s.b.StreamMatching(topic("all-"+s.id), s.input()+".*", s.partitions)
	}, read},
	{"Builder.Table", nil, aTable, bounded, func(s site) any {
		options := s.tableState()
		if s.uses("SourceIsChangelog") {
			options = append(options, topology.SourceIsChangelog())
		}
		return s.b.Table(s.id, s.source(), s.bound(), options...)
	}, read},
	{"Builder.VersionedTable", nil, aVersioned, 0, func(s site) any {
		return s.b.VersionedTable(s.id, s.source(), few, ms(history), s.tableState()...)
	}, read},
	{"Builder.GlobalTable", nil, aGlobal, 0, func(s site) any {
		return s.b.GlobalTable(s.id, s.source(), few, s.tableState()...)
	}, read},
}

func (s site) source() topology.Topic[string, int64] {
	if s.uses("Repartitioned") {
		return topic(s.input()).Repartitioned(topology.Partitions(s.partitions))
	}
	if s.uses("PartitionedAs") {
		return topic(s.input()).PartitionedAs(topology.Librdkafka)
	}
	if s.uses("PartitionedBy") {
		return topic(s.input()).PartitionedByKey(partitionOf)
	}
	return topic(s.input())
}

func (s site) tableState() []topology.TableOption {
	if s.state() == nil {
		return nil
	}
	return []topology.TableOption{store.InMemory()}
}

// written returns the input of a source.
func (c *Case) written(source *node) (records []rec) {
	topic := source.input()
	for _, b := range c.Bursts {
		for _, r := range b.Records {
			if r.Topic == topic {
				x := decode(r)
				x.origin = len(records) + 1
				records = append(records, x)
			}
		}
	}
	return records
}

func read(b *batch) {
	records := b.written(b.node)
	if b.out == aVersioned && b.lagIn > 0 {
		b.anyRows = true // it also sends the updates that only change its history
	}
	b.keepLast(records, true)
}
