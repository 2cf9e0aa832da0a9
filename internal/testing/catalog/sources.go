//go:build scenarios

package catalog

import (
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// history is longer than any input, so no version is forgotten.
const history = 3650 * day

var sourceEntries = []entry{
	{"Builder.Stream", nil, aStream, 0, func(s site) any {
		var options []topology.SourceOption
		if s.uses("From") {
			options = append(options, topology.From(topology.At(time.UnixMilli(readFrom))))
		}
		if s.uses("MaxAhead") { // else its extra records count where no operator uses the time
			options = append(options, topology.OnDrop(topology.Skip, processor.Ahead))
		}
		all := s.b.Stream(s.source(), options...)
		if s.uses("filtered future") || s.uses("wrong dates") {
			return all.FilterValues(func(v int64) bool { return v != futureValue && marksOf(v) != wrongDate })
		}
		return all
	}, read},
	{"Builder.StreamMatching", nil, aStream, 0, func(s site) any {
		return s.b.StreamMatching(s.source(), s.input()+".*", s.partitions)
	}, read},
	{"Builder.Table", nil, aTable, bounded, func(s site) any {
		options := s.tableState()
		if s.uses("SourceIsChangelog") {
			options = append(options, topology.SourceIsChangelog())
		}
		return s.b.Table(s.id, s.source(), s.bound(), options...)
	}, read},
	{"Builder.VersionedTable", nil, aVersioned, 0, func(s site) any {
		return s.b.VersionedTable(s.id, s.source(), few, ms(s.history()), s.tableState()...)
	}, read},
	{"Builder.GlobalTable", nil, aGlobal, 0, func(s site) any {
		return s.b.GlobalTable(s.id, s.source(), few, s.tableState()...)
	}, read},
}

// history is that of a versioned table. The short one is still longer than its rows lag.
func (n *node) history() int64 {
	if n.uses("short history") {
		return 20 * grid
	}
	return history
}

// declaredTopic is the name of the Topic of a source.
func (n *node) declaredTopic() string {
	if n.name == "Builder.StreamMatching" {
		return "all-" + n.id
	}
	return n.input()
}

func (s site) source() topology.Topic[string, int64] {
	t := topic(s.declaredTopic())
	if s.uses("TimedBy") {
		t = t.TimedBy(s.timeOf)
	}
	if s.uses(timedByTimestamp) {
		t = t.TimedByTimestamp()
	}
	if s.uses(inLogOrder) || s.isSorted {
		t = t.InLogOrder()
	}
	if s.uses("LoadFirst") {
		t = t.LoadFirst()
	}
	if s.uses("Repartitioned") {
		return t.Repartitioned(topology.Partitions(s.partitions))
	}
	if s.grows() && s.hooks.Reroutes > 0 {
		return t.Repartitioned(topology.Partitions(s.hooks.Reroutes))
	}
	if s.uses("PartitionedAs") || s.hooks.DeclaresPartitioners && s.isForeign && !s.has(viaTopic) {
		return t.PartitionedAs(topology.Librdkafka)
	}
	if s.uses("PartitionedBy") {
		return t.PartitionedByKey(partitionOf)
	}
	return t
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
	if b.out == aVersioned && (b.lagIn > 0 || b.hasDisorder()) {
		b.anyRows = true // it also sends the updates that only change its history
	}
	b.keepLast(records, true)
	if b.out == aTable && b.hasDisorder() && b.log == nil {
		b.anyEvents = true // it may skip a row that a later offset has overtaken
	}
}
