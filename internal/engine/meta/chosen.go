package meta

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/internal/codec/wire"
)

// Chosen has the topics that the records of a task have chosen, under all its owners. Times are
// seconds of the wall clock.
type Chosen struct {
	// Since is the time from which on no topic is missing; 0 if none is at all.
	Since int64
	// Last says when each topic was last chosen, by NameHash.
	Last map[uint32]int64
}

// mostChosen keeps the field below 1 KB.
const mostChosen = 100

// With returns the union of two lists. If that is too long, it lacks the topics that were chosen
// longest ago.
func (c Chosen) With(other Chosen) Chosen {
	all := Chosen{Since: max(c.Since, other.Since), Last: make(map[uint32]int64)}
	maps.Copy(all.Last, c.Last)
	for topic, at := range other.Last {
		all.Last[topic] = max(all.Last[topic], at)
	}
	for _, topic := range all.byTime()[:max(0, len(all.Last)-mostChosen)] {
		all.Since = max(all.Since, all.Last[topic]+1)
		delete(all.Last, topic)
	}
	return all
}

// MayHave reports whether a record may have chosen a topic.
func (c Chosen) MayHave(topic string) bool {
	_, has := c.Last[NameHash(topic)]
	return has || c.Since > 0
}

func (c *Chosen) byTime() []uint32 {
	return slices.SortedFunc(maps.Keys(c.Last), func(a, b uint32) int {
		return cmp.Or(cmp.Compare(c.Last[a], c.Last[b]), cmp.Compare(a, b))
	})
}

// encode returns Since, and for each topic the hash (4) and the difference to the time before.
func (c *Chosen) encode() []byte {
	if c == nil {
		return nil
	}
	field, before := binary.AppendVarint(nil, c.Since), c.Since
	for _, topic := range c.byTime() {
		field = binary.AppendVarint(binary.BigEndian.AppendUint32(field, topic), c.Last[topic]-before)
		before = c.Last[topic]
	}
	return field
}

func decodeChosen(field []byte) *Chosen {
	d := wire.Reader{Rest: field}
	c := &Chosen{Since: d.Varint(), Last: make(map[uint32]int64)}
	for at := c.Since; len(d.Rest) > 0 && !d.IsBad; {
		topic := uint32(d.Int32())
		at += d.Varint()
		c.Last[topic] = at
	}
	if d.IsBad {
		return nil
	}
	return c
}
