//go:build scenarios

package catalog

import (
	"slices"
	"time"

	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

// drive runs a case in topologytest. The partitions of a burst take turns by their times, as if the
// records came live.
func drive(t topologytest.TB, c *Case) *topologytest.Driver {
	top, err := c.Build(Hooks{})
	if err != nil {
		t.Fatalf("%v", err)
	}
	options := []topologytest.Option{topologytest.Partitions(c.partitions)}
	if c.CloseIdle > 0 {
		options = append(options, topologytest.CloseIdle(c.CloseIdle))
	}
	d := topologytest.New(t, top, options...)
	for i, b := range c.Bursts {
		d.Advance(b.Pause)
		for _, r := range c.inTurns(b.Records, i == 0) {
			to := topic(r.Topic)
			if slices.ContainsFunc(c.nodes, func(n *node) bool { return n.input() == r.Topic && n.uses("written by librdkafka") }) {
				to = to.PartitionedAs(topology.Librdkafka)
			}
			if x, in := decode(r), d.Input(to); x.isDelete {
				in.SendNullAt(time.UnixMilli(x.time), x.key)
			} else {
				in.SendAt(time.UnixMilli(x.time), x.key, x.value)
			}
		}
		d.CatchUp()
	}
	for range 8 { // each holder waits for a nudge of its own
		d.Advance(c.Patience / 4)
		d.CatchUp()
	}
	return d
}

func (c *Case) inTurns(records []Record, isBacklog bool) (sorted []Record) {
	isGlobal := func(r Record) bool {
		return slices.ContainsFunc(c.nodes, func(n *node) bool { return n.out == aGlobal && n.input() == r.Topic })
	}
	for records = slices.Clone(records); len(records) > 0; {
		next := 0
		for i, r := range records {
			if isBacklog && isGlobal(r) {
				next = i
				break
			}
			isFirst := i == 0 || r.Topic != records[i-1].Topic || r.Partition != records[i-1].Partition
			if isFirst && r.Time < records[next].Time {
				next = i
			}
		}
		sorted = append(sorted, records[next])
		records = slices.Delete(records, next, next+1)
	}
	return sorted
}

func observe(c *Case, d *topologytest.Driver) (o Observed) {
	for _, topic := range c.Topics {
		for _, r := range d.Records(topic.Name) {
			if topic.IsOutput {
				o.Outputs = append(o.Outputs, Record{topic.Name, r.Partition, r.Key, r.Value, r.Time.UnixMilli()})
			}
		}
	}
	for _, x := range d.Drops() {
		o.Drops = append(o.Drops, Drop{x.Node, x.Reason, x.Time.UnixMilli()})
	}
	return o
}
