package engine

import (
	"errors"

	"github.com/kolkstreams/kolk/internal/state"
)

// Correct gives entries of a store another value, or deletes them if value is nil, the last entry
// first. A table sends each change downstream as an update. Call Correct between two records, and
// not between two steps. After an error the task must be rolled back.
func (t *Task) Correct(slot int, entries []state.Found, value []byte) error {
	return t.correctWith(func() error { return t.stores.Edits().Edit(slot, entries, value) })
}

// EraseMember is like Correct, for stores.Edits.EraseMember.
func (t *Task) EraseMember(slot int, rows []state.Found, key []byte) error {
	return t.correctWith(func() error {
		t.stores.Edits().EraseMember(slot, rows, key)
		return nil
	})
}

func (t *Task) correctWith(change func() error) error {
	t.stores.Edits().SetCorrecting(true)
	defer t.stores.Edits().SetCorrecting(false)
	before := t.drops.Dropped()["skipped"]
	err := t.inOneStep(change)
	t.current.Rec().Erasure = nil // Prepare also sends the updates of other keys
	if err == nil {
		err = t.Prepare()
	}
	if err == nil && t.drops.Dropped()["skipped"] > before {
		return errors.New("an operator downstream fails for the row, and its policy would skip the update")
	}
	return err
}

// TakeTombstones makes up for tombstones that the task has missed in an input. Call it between two
// records.
func (t *Task) TakeTombstones(input int, keys [][]byte) error {
	return t.inOneStep(func() error {
		for _, key := range keys {
			if err := t.readers.TakeTombstone(input, key); err != nil {
				return err
			}
		}
		return nil
	})
}

func (t *Task) inOneStep(change func() error) (err error) {
	defer t.recoverError("process", &err)
	t.globals.Pin()
	return t.clocks.Correct(change)
}
