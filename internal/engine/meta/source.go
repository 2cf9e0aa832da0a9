package meta

import "encoding/binary"

// Source says what an offset belongs to, and how the application began to read its topic. A release
// that does not know one of these numbers drops it at its next commit, so none is ever stale.
type Source struct {
	// Offset repeats the committed offset, because some tools move an offset and keep its metadata.
	Offset Number
	// Anchor is 1 if the offset is of an anchor, so that it never moves.
	Anchor Number
	// TopicID is the ShortID of a topic that a pattern matches.
	TopicID Number
	// FirstCount is the number of partitions at the first start. Tasks commit one by one, so the
	// offsets of other partitions alone do not show that a partition is new. Without the number it
	// counts as new, which loses no record.
	FirstCount Number
	// LoadedCount is the number of partitions that a table had when it was loaded first. Without it,
	// a partition that was added later would look like one whose task has not committed yet, and its
	// rows would overtake older records of the stream.
	LoadedCount Number
	// TaskCount is the number of partitions of a user's topic with which the task runs. It shows that
	// a last partition without an offset is not new. 0.5.0 commits none, or the one that it has found.
	TaskCount Number
	// Began is the offset at which the application began to read the partition, if its input had a
	// start position then. Recomputations begin there too.
	Began Number
	// SortedFrom is the offset at which a build with a sorting topic took the partition over from one
	// without it.
	SortedFrom Number
	// ConfluentKeys is set if the application has keys of a schema registry, and stores them in
	// Confluent's encoding unless it chooses the legacy one. Up to 0.7.0, that was the default.
	ConfluentKeys Number
	// Readings are those of a user's topic. Without them, a task takes every replayed record.
	Readings Readings
}

// These are the values of Source.ConfluentKeys.
const (
	KeysAsBefore = 1
	// KeysChanged says that 0.7.0 would give the same program other keys. The offset then has a field
	// that this release refuses, or a rollback would move the keys without an error.
	KeysChanged = 2
)

// ShortID returns the part of a topic id that Source.TopicID has.
func ShortID(id [16]byte) int64 { return int64(binary.BigEndian.Uint64(id[8:]) >> 1) }

// IsOfFormerTopic reports whether an offset was meant for a deleted topic of the same name. Most
// brokers take commits by name, so one that is under way can reach the new topic.
func (m *Meta) IsOfFormerTopic(id [16]byte) bool {
	was, is := m.Source.TopicID.Or(0), ShortID(id)
	return was != 0 && is != 0 && was != is
}

// IsOfAnchor reports whether the offset is that of an anchor.
func (m *Meta) IsOfAnchor() bool { return m.Source.Anchor.Or(0) != 0 }

// IsOfMatch reports whether the offset is that of a topic that a pattern matches.
func (m *Meta) IsOfMatch() bool { return m.Source.TopicID.IsSet }
