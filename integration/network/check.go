package network

import (
	"encoding/binary"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
)

// offsets has an offset for each partition of a topic.
type offsets [partitions]int64

// countCheck expects one update for each input record, in the same partition and order.
type countCheck struct {
	in     *input
	counts [keyCount]uint64
	seen   offsets
	wrong  error // the first
}

func (c *countCheck) take(r *kgo.Record) {
	key := c.in.cycles[r.Partition][c.seen[r.Partition]%cycleRecords].key
	c.seen[r.Partition]++
	c.counts[key]++
	isRight := string(r.Key) == c.in.keys[key] && len(r.Value) == 8 && binary.BigEndian.Uint64(r.Value) == c.counts[key]
	if !isRight && c.wrong == nil {
		c.wrong = fmt.Errorf("output %d@%d is %q with the count %#x, want %q with %#x",
			r.Partition, r.Offset, r.Key, r.Value, c.in.keys[key], c.counts[key])
	}
}

func (c *countCheck) verdict(committed offsets) error {
	if c.wrong == nil && c.seen != committed {
		return fmt.Errorf("the partitions have %v output records for %v committed input records", c.seen, committed)
	}
	return c.wrong
}

// revenue is the result of a region in a window.
type revenue struct{ orders, amount uint64 }

// windowCheck expects the windows of each region once and in order. Every region has orders in every
// window.
type windowCheck struct {
	beginsMs    int64
	regions     map[string]int32
	want        [cycleBatches][regionCount]revenue
	next        [regionCount]int64 // the number of the window that should follow
	wrong, seen int64              // both include skipped windows
	invalid     int64              // wrong results that dropping late orders cannot explain
}

func newWindowCheck(in *input) *windowCheck {
	c := &windowCheck{beginsMs: in.begins.UnixMilli(), regions: map[string]int32{}}
	for region := range int32(regionCount) {
		c.regions[regionName(region)] = region
	}
	for _, cycle := range in.cycles {
		for i, o := range cycle {
			sum := &c.want[i/batchRecords][o.region]
			sum.orders++
			sum.amount += uint64(o.amount)
		}
	}
	return c
}

func (c *windowCheck) take(r *kgo.Record) {
	c.seen++
	nameLength := max(0, len(r.Key)-8)
	region, isKnown := c.regions[string(r.Key[:nameLength])]
	if !isKnown || len(r.Value) != 16 {
		c.wrong++
		c.invalid++
		return
	}
	startMs := int64(binary.BigEndian.Uint64(r.Key[nameLength:])) - c.beginsMs
	if startMs < 0 || startMs%batchRecords != 0 {
		c.wrong++
		c.invalid++
		return
	}
	window := startMs / batchRecords
	skipped := window - c.next[region]
	if skipped < 0 {
		c.wrong++
		return
	}
	c.seen += skipped
	c.wrong += skipped
	c.next[region] = window + 1
	got := revenue{binary.BigEndian.Uint64(r.Value), binary.BigEndian.Uint64(r.Value[8:])}
	want := c.want[window%cycleBatches][region]
	if got != want {
		c.wrong++
	}
	if got.orders > want.orders || got.amount > want.amount {
		c.invalid++
	}
}

// outstanding returns how many results are still to come, if each input partition was processed up
// to an offset.
func (c *windowCheck) outstanding(offset int64) (n int64) {
	closed := (offset - 1) / batchRecords
	for _, next := range c.next {
		n += max(0, closed-next)
	}
	return n
}
