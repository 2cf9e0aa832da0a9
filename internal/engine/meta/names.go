package meta

import (
	"encoding/binary"
	"fmt"
)

// OffsetEntry is the entry of Meta.Sent that repeats the committed offset, because some tools move
// an offset and keep its metadata. It is no clock: earlier releases would commit a clock again with
// their own offsets, but they drop this entry. No store has a slash in its name.
const OffsetEntry = "/offset"

// Gap is a way in which state and offsets do not fit each other. It is also the name of the clock
// that says when a user last accepted such a gap.
type Gap string

// The kinds of gaps.
const (
	GapMoved     Gap = "/moved"     // another tool has set an offset
	GapAbsent    Gap = "/absent"    // an offset was deleted, or has expired
	GapBehind    Gap = "/behind"    // a version of the application without a part has read on
	GapUnread    Gap = "/unread"    // records are left in a former repartition topic
	GapChangelog Gap = "/changelog" // a store has another changelog than before
	GapCopied    Gap = "/copied"    // likewise, and that has records which the task has not written
)

// RemovedInput returns the gap that begins when a task first runs without an input, by NameHash.
func RemovedInput(name uint32) Gap { return Gap(fmt.Sprintf("/removed/%08x", name)) }

// OlderClock names the clock of a store that is older than its repartition topic. It has the
// store's Part.Since in the offsets of the former input, plus 1: a clock of -1 is not committed.
func OlderClock(store, topic string) string {
	return fmt.Sprintf("/older/%08x", NameHash(store+"/"+topic))
}

// Entries of Meta.Sent: see OffsetEntry.
const (
	AnchorEntry = "/anchor" // the offset is of an anchor, so it never moves
	TopicEntry  = "/topic"  // the offset is of a match, with this part of a topic id
)

// ShortID returns the part of a topic id that TopicEntry has.
func ShortID(id [16]byte) int64 { return int64(binary.BigEndian.Uint64(id[8:]) >> 1) }

// IsOfFormerTopic reports whether an offset was meant for a deleted topic of the same name. Most
// brokers take commits by name, so one that is under way can reach the new topic.
func (m *Meta) IsOfFormerTopic(id [16]byte) bool {
	was, is := m.Sent[TopicEntry], ShortID(id)
	return was != 0 && is != 0 && was != is
}

// IsOfAnchor reports whether the offset is that of an anchor.
func (m *Meta) IsOfAnchor() bool { return m.Sent[AnchorEntry] != 0 }

// ResetEntry is the entry of Meta.Sent that marks an offset which a reset has set, until a task
// commits. There is no state from the records before it.
const ResetEntry = "/reset"

// RestoreEntry is the entry of Meta.Sent that identifies a restore, until a task commits.
const RestoreEntry = "/restore"

// RestoredClock has the wall clock time at which a savepoint was last restored.
const RestoredClock = "/restored"

// FirstCountEntry is the entry of Meta.Sent with the number of partitions at the first start. Tasks
// commit one by one, so the offsets of other partitions alone do not show that a partition is new.
// Without the entry it counts as new, which loses no record.
const FirstCountEntry = "/first"

// TaskCountEntry is the entry of Meta.Sent with the number of partitions when the task first ran.
// It shows that a last partition without an offset is not new, where no internal topic does.
const TaskCountEntry = "/tasks"

// BeganEntry is the entry of Meta.Sent with the offset at which the application began to read the
// partition, if its input had a start position then. Recomputations begin there too.
const BeganEntry = "/began"
