package engine

import (
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/serde"
)

// Placing says how the keys of a source get their partitions.
type Placing struct {
	Own       any // the serde of the keys in the source's topic
	Key       any // the serde whose bytes are hashed, to be bound to At
	At        serde.Target
	Hash      KeyHash
	ByKey     any  // a func(K, int) int that replaces the hash, or nil
	IsByValue bool // a function decides that may use the value
}

// RestoredClock has the wall clock time at which a savepoint was last restored.
const RestoredClock = "/restored"

// Rebased returns the metadata for the offset next of an input, which may be in another topic of
// another application. It keeps the clocks, and lists the parts as a first commit would.
func (c *Committed) Rebased(app string, s *Sub, in *Input, next int64, topicID func(string) [16]byte) Meta {
	m := Meta{PartitionTime: c.Meta.PartitionTime, Sent: make(map[string]int64), Clocks: make(map[string]int64)}
	maps.Copy(m.Sent, c.Meta.Sent)
	maps.Copy(m.Clocks, c.Meta.Clocks)
	if m.Sent[offsetEntry] = next; in.IsMatch() {
		m.Sent[topicEntry] = shortID(in.Match.ID)
	}
	for _, in := range s.Declared().Inputs {
		m.Inputs = append(m.Inputs, NameHash(in.Full(app)))
	}
	keep := func(name string, format uint64, log uint16) {
		p := Part{Name: NameHash(name), Clocks: noClocks}
		if was := c.Meta.Part(p.Name); was != nil && !c.Behind(was) {
			p = *was
		}
		p.Format, p.Log, p.Since, p.Left = format, log, c.Since(p.Name, false), -1
		m.Parts = append(m.Parts, p)
	}
	for slot, d := range s.Stores {
		if in.feeds(slot) {
			keep(d.Full(), FormatHash(StoreFormat(d)), LogHash(topicID(LogTopic(app, d))))
		}
	}
	for i, o := range s.Outputs {
		if o.Repartition && (in.Outputs == nil || slices.Contains(in.Outputs, i)) {
			keep(o.Full(""), 0, 0)
		}
	}
	return m
}
