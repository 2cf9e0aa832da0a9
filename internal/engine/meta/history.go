package meta

import (
	"fmt"
	"sort"
	"strconv"
	"strings"
)

// Command says which command has set an offset. The first commit of a task drops it.
type Command struct {
	// Reset is 1 after a reset. There is no state from the records before the offset.
	Reset Number
	// Restore is the stamp that identifies a restore.
	Restore Number
}

// IsSetByReset reports whether no task has committed since a reset. A restore keeps that.
func (m *Meta) IsSetByReset() bool { return m.SetBy.Reset.Or(0) != 0 }

// IsSetByRestore reports whether no task has committed since a restore.
func (m *Meta) IsSetByRestore() bool { return m.SetBy.Restore.Or(0) != 0 }

// IsEmptiedByReset reports whether the offset stands for no state, because only a reset has set it.
// A restore copies the entries of a saved offset, also in 598abfd.
func (m *Meta) IsEmptiedByReset() bool { return m.IsSetByReset() && !m.IsSetByRestore() }

// RestoredClock has the wall clock time at which a savepoint was last restored.
func RestoredClock() Clock { return restoredClock.of("") }

// RestoredAt returns the time of RestoredClock, in ms; 0 if no savepoint was restored.
func (m *Meta) RestoredAt() int64 { return m.Clocks[RestoredClock()] }

// Gap is a way in which state and offsets do not fit each other.
type Gap clockKind

// The kinds of gaps.
const (
	GapMoved     = Gap(movedClock)     // another tool has set an offset
	GapAbsent    = Gap(absentClock)    // an offset was deleted, or has expired
	GapBehind    = Gap(behindClock)    // a version of the application without a part has read on
	GapUnread    = Gap(unreadClock)    // records are left in a former repartition topic
	GapChangelog = Gap(changelogClock) // a store has another changelog than before
	GapCopied    = Gap(copiedClock)    // likewise, and that has records which the task has not written
	GapTruncated = Gap(truncatedClock) // the first records of a changelog were deleted
)

// Clock has the wall clock time at which a user last accepted such a gap.
func (g Gap) Clock() Clock { return clockKind(g).of("") }

// StartClock has the first offset of a store's changelog, if a task has begun there or accepted
// the loss of earlier records. log is the LogHash, because a new changelog begins at 0 again.
func StartClock(store string, log uint16) Clock {
	return startClock.of(hashText(fmt.Sprintf("%s/%d", store, log)))
}

// RemovedClock has the wall clock time at which a task first ran without an input, by NameHash.
func RemovedClock(input uint32) Clock { return removedClock.of(fmt.Sprintf("%08x", input)) }

// RemovedInputs returns the inputs that have a RemovedClock, by NameHash.
func (m *Meta) RemovedInputs() (names []uint32) {
	for c := range m.Clocks {
		owner, isRemoved := removedClock.ownerOf(c)
		if name, err := strconv.ParseUint(owner, 16, 32); isRemoved && err == nil {
			names = append(names, uint32(name))
		}
	}
	return names
}

// LostClock has the wall clock time at which a user gave up the records that waited in a removed
// store, by its full name.
func LostClock(store string) Clock { return lostClock.of(hashText(store)) }

// OlderClock belongs to a store that is older than its repartition topic. It has the store's
// Part.Since in the offsets of the former input, plus 1: a clock of -1 is not committed.
func OlderClock(store, topic string) Clock { return olderClock.of(hashText(store + "/" + topic)) }

// LoadClock has the wall clock time at which a table began to load a topic or a pattern.
func LoadClock(source string) Clock { return loadClock.of(fmt.Sprintf("%x", NameHash(source))) }

// DeletesClock has the wall clock time at which a task last found that it may have missed
// tombstones of a topic or a pattern.
func DeletesClock(source string) Clock { return deletesClock.of(fmt.Sprintf("%x", NameHash(source))) }

func hashText(name string) string { return fmt.Sprintf("%08x", NameHash(name)) }

// SetLock notes that a verb is unfinished. Long metadata never leaves a lock out.
func (m *Meta) SetLock(verb string) { m.SetClock(lockClock.of(verb), 0) }

// Lock returns the verb that has locked the offset; empty if none has.
func (m *Meta) Lock() string {
	for c := range m.Clocks {
		if verb, ok := lockClock.ownerOf(c); ok {
			return verb
		}
	}
	return ""
}

// EncodeFull is Encode with a clock that takes all room that is left.
func (m *Meta) EncodeFull() string {
	padded := func(n int) string {
		padding := Clock{strings.Repeat(clockRows[paddingClock].prefix[:1], n)}
		m.SetClock(padding, 0)
		defer delete(m.Clocks, padding)
		return m.Encode()
	}
	// Encode leaves fields out to make room, so the length cannot be computed.
	return padded(sort.Search(MaxMeta, func(n int) bool { return len(padded(n+1)) > MaxMeta }))
}
