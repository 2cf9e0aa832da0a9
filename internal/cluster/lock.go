package cluster

import (
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
)

// The verbs of locks. Every release prints them as the command to run again. So a restore with
// --replace gives its own name also while it resets: a plain restore refuses the state that is
// left, and a reset would restore nothing.
const (
	ResetLock   = "reset"
	RestoreLock = "savepoint restore"
	ReplaceLock = "savepoint restore --replace"
)

// The formats of the parts of a lock. No store has them.
const (
	lockedFormat  = "kind=locked"
	deletedFormat = "kind=deleted"
)

// Lock returns offset metadata at which no release starts, for all partitions of all inputs. It is
// for a verb that needs several steps to change offsets and state. parts are names for Meta.Parts.
//
// Release 96d1b14 knows no locks. It refuses a store with an unknown format. And no task opens if
// the clocks that it must commit again leave no room for its own metadata.
func Lock(verb string, parts []uint32) string { return encodeLock(verb, lockedFormat, parts) }

// DeletionLock is a Lock whose parts are all the topics that the verb is about to delete.
func DeletionLock(verb string, parts []uint32) string { return encodeLock(verb, deletedFormat, parts) }

// IsDeletionLock reports whether metadata is that of DeletionLock. The verb alone does not tell,
// because ReplaceLock names both kinds. The resets of 0.6.0 and before have written a plain Lock.
func IsDeletionLock(m *meta.Meta) bool {
	isDeleted := func(p meta.Part) bool { return p.Format == meta.FormatHash(deletedFormat) }
	return m.Lock() == ResetLock || m.Lock() == ReplaceLock && slices.ContainsFunc(m.Parts, isDeleted)
}

func encodeLock(verb, format string, parts []uint32) string {
	m, part := meta.Meta{PartitionTime: -1}, meta.Part{Format: meta.FormatHash(format), Since: -1, Left: -1}
	for i := range part.Clocks {
		part.Clocks[i] = -1
	}
	for _, part.Name = range parts {
		m.Parts = append(m.Parts, part)
	}
	m.SetLock(verb)
	return m.EncodeFull()
}

// WithoutPadding returns a Lock or a DeletionLock for brokers that take less metadata than Apache
// Kafka does by default. Release 96d1b14 may start in spite of it, but no later one.
func WithoutPadding(lock string) (string, error) {
	padded, err := meta.DecodeMeta(lock)
	if err != nil {
		return "", fmt.Errorf("decode a lock: %w", err)
	}
	m := meta.Meta{PartitionTime: padded.PartitionTime, Parts: padded.Parts}
	m.SetLock(padded.Lock())
	return m.Encode(), nil
}

// LocksInCommit is how many locks fit into one batch of __consumer_offsets.
const LocksInCommit = 200

func lockError(m meta.Meta) error {
	if IsUndecided(&m) {
		return &upgrade.Refusal{Err: upgrade.ErrIncompatible, Cause: UndecidedProblem,
			Step: "run `reset` with --from",
			Page: "docs/reset.md#a-topic-that-the-application-writes-and-reads"}
	}
	if verb := m.Lock(); verb != "" {
		return &upgrade.Refusal{Err: upgrade.ErrIncompatible,
			Cause: fmt.Sprintf("`%s` has not finished, so the state is incomplete", verb),
			Step:  "if it was interrupted, run the same command line again",
			Page:  "docs/recovery.md"}
	}
	return nil
}
