package dlq

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// readingsOf returns the committed readings of the partition from which a letter's record is.
func (f *forecast) readingsOf(l *Letter) meta.Readings {
	return f.offsets.At(l.topic, l.partition).Meta.Source.Readings
}

// nameOriginal gives a letter the header by which other readings skip its copy. Without committed
// readings it gets none, or the application itself might skip it. A task of another partition does
// not know whether the original was read.
func (f *forecast) nameOriginal(l *Letter) {
	readings := f.readingsOf(l)
	if readings.AreKnown() && l.to == l.partition && !f.isCopyNeeded(l.topic) {
		l.copyOf = &current.Copy{Topic: l.topic, TopicID: f.c.Topics.ID(l.topic), Partition: l.partition, Offset: l.offset,
			Reading: readings.Of(l.offset)}
	}
}

// isCopyNeeded reports whether all readers must take the copies in a topic. In a table, the last
// record of a key holds, and compaction removes the original in favour of its copy.
func (f *forecast) isCopyNeeded(topic string) bool {
	in := f.inputs[topic]
	isTable := func(n *graph.Node) bool { return n.NeedsWholeTopic }
	return f.settings()[topic].Compacts || in.node != nil && slices.ContainsFunc(f.near.After[in.node], isTable)
}

// isSkipped reports whether the application skips the copy that an entry of the ledger stands for.
// It has then read the record again, so that entry does not settle a new letter.
func (f *forecast) isSkipped(l *Letter, m mark) bool {
	return m.Reading != nil && f.readingsOf(l).Repeats(l.offset, *m.Reading)
}

// warnIfReadAgain reports whether a letter is from before a reset or restore that reads its record
// again.
func (f *forecast) warnIfReadAgain(l *Letter) bool {
	isReadAgain := l.isBeforeReset && f.readingsOf(l).Repeats(l.offset, 0)
	if isReadAgain {
		l.warn("may count twice: its record is read again")
	}
	return isReadAgain
}
