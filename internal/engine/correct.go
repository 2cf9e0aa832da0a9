package engine

import (
	"errors"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/state"
)

// OnEdited registers the function that sends a corrected row of a table downstream.
func (t *Context) OnEdited(f func(store string, e state.Edit)) { t.edited = f }

// OnErased registers a function that is called when rows were erased behind the back of their
// operator. It must forget what the operator remembers of them.
func (t *Context) OnErased(f func()) { t.erased = append(t.erased, f) }

// EraseWith registers the function that erases a row of a store, in place of state.Eraser.
func (t *Context) EraseWith(store string, f func(name []byte)) {
	if t.erasers == nil {
		t.erasers = make(map[string]func([]byte))
	}
	t.erasers[store] = f
}

// Correct gives entries of a store another value, or deletes them if value is nil, the last entry
// first. A table sends each change downstream as an update. Call Correct between two records, and
// not between two steps. After an error the task must be rolled back.
func (t *Task) Correct(slot int, entries []state.Found, value []byte) error {
	return t.correctWith(func() error { return t.edit(slot, entries, value) })
}

func (t *Task) correctWith(change func() error) error {
	t.context().SetCorrecting(true)
	defer t.context().SetCorrecting(false)
	before := t.drops.Dropped()["skipped"]
	err := t.inOneStep(change)
	t.current.Rec().IsErasure = false // Prepare also sends the updates of other keys
	if err == nil {
		err = t.Prepare()
	}
	if err == nil && t.drops.Dropped()["skipped"] > before {
		return errors.New("an operator downstream fails for the row, and its policy would skip the update")
	}
	return err
}

func (t *Task) inOneStep(change func() error) (err error) {
	defer t.recoverError("process", &err)
	t.globals.Pin()
	t.beginStep()
	t.hasUncommitted, t.steps.finishing = true, true // all is done in one transaction
	defer func() { t.steps.finishing = false }()
	t.limits.hasOldHolds = t.limits.followsHolds // the rows may be what an operator holds
	return change()
}

func (t *Task) edit(slot int, entries []state.Found, value []byte) error {
	d := t.Sub.Stores[slot]
	table, isTable := t.Sub.Tables[d.Name]
	if value == nil && !isTable && d.Layout.Form != state.ByVersion {
		t.erase(slot, entries)
		return nil
	}
	for _, f := range slices.Backward(entries) {
		t.current.BeginTimer(max(f.At, 0))
		t.current.SetNode(table.Node)
		e := t.stores[slot].(state.Editor).Edit(f, value)
		if !isTable || e.IsHistory {
			continue
		}
		if !table.SendsOld {
			e.Old = nil
		} else if e.OldErr != nil {
			return fmt.Errorf("operators downstream need the old value, which cannot be decoded: %w", e.OldErr)
		}
		if d.Ends != nil {
			e.End = d.Ends(e.Start)
		}
		t.current.BeginTimer(max(e.At, 0))
		t.current.Rec().IsErasure = value == nil
		t.edited(d.Name, e)
	}
	return nil
}

// erase deletes rows that are not those of a table.
func (t *Task) erase(slot int, rows []state.Found) {
	own := t.erasers[t.Sub.Stores[slot].Name]
	for _, row := range rows {
		t.current.BeginTimer(max(row.At, 0))
		t.current.Rec().IsErasure = true
		if own != nil {
			own(row.Key)
		} else {
			t.stores[slot].(state.Eraser).Erase(row)
		}
	}
	for _, forget := range t.erased {
		forget()
	}
}

// Horizon returns the earliest time whose entries have not expired in a store, if its latest entry
// has the time observed.
func (t *Task) Horizon(slot int, observed int64) int64 {
	d := t.Sub.Stores[slot]
	return t.keeps[slot].Horizon(observed, d.Retention+d.Beyond)
}
