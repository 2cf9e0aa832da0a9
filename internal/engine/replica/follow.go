package replica

import (
	"errors"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// While a replica follows its changelogs, the owner goes on writing them. ends are their
// last stable offsets, by store. They were read after the committed offsets.

// ErrEarly means that the changelogs have records, and no commit has their stream time yet. Without
// it, a restore could drop open windows.
var ErrEarly = errors.New("no committed offset has the stream time of its stores yet")

// CanFollow returns false and no error if the task has neither offsets nor state.
func (r *Replica) CanFollow(committed []meta.Committed, ends []int64) (bool, error) {
	isKnown := slices.ContainsFunc(committed, func(c meta.Committed) bool { return c.Known && !c.Meta.Foreign })
	for slot, d := range r.Sub.Stores {
		if r.limit(slot, ends[slot], committed) > 0 &&
			(!isKnown || d.Source == "" && meta.ClocksLost(r.Sub, slot, committed)) {
			return false, ErrEarly
		}
	}
	return isKnown, nil
}

// Follow is Plan for a replica that has caught up before. After a *StaleError, the replica must be
// closed and opened again.
func (r *Replica) Follow(committed []meta.Committed, ends []int64) ([]Range, error) {
	r.committed = committed
	if why := r.staleReason(); why != "" {
		return nil, &StaleError{why}
	}
	ranges := make([]Range, len(ends))
	for slot, end := range ends {
		if r.next[slot] > end { // a marker is late, or records are lost: the high watermark tells
			return r.plan()
		}
		ranges[slot] = Range{From: r.next[slot], End: r.limit(slot, end, committed)}
	}
	return ranges, nil
}

// Drop empties the directory of a closed replica, unless it may have the last copy of a store.
func (r *Replica) Drop(log Log, why string) error {
	r.log = log
	if isLast, err := r.isLastCopy(Labelled(r.Disk.Label())); isLast || err != nil {
		return err
	}
	r.reach.Store(0)
	return r.Disk.Discard(why, false)
}

// Positions returns the next changelog offset of each store. It is valid until the next CatchUp.
func (r *Replica) Positions() []int64 { return r.next }
