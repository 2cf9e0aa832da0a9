package engine

// fill is the work that makes a store whole.
type fill struct {
	whole *int64 // the mark meta.WholeStore
	step  func() (isDone bool)
}

// FillStore registers the function that fills a store while the offsets lack its meta.WholeStore.
// Process calls it between records, until it is done. It may write to stores, but sends nothing.
func (t *Context) FillStore(slot int, step func() (isDone bool)) {
	whole := t.carried.WholeStore(slot)
	t.fills = append(t.fills, fill{whole, step})
	// A release that reads a table without its sorting topic leaves the mark in that topic's offsets.
	t.OnBegin(func() error {
		if fedUpTo := t.carried.Past().FedElsewhere(); *whole < fedUpTo {
			*whole = -1
		} else {
			*whole = fedUpTo // a restore lowers it, and a higher mark would hide the next growth
		}
		return nil
	})
}

// nextFill returns nil if all stores are whole.
func (t *Task) nextFill() *fill {
	for i := range t.fills {
		if *t.fills[i].whole < 0 {
			return &t.fills[i]
		}
	}
	return nil
}

// fillStep takes a step of a fill, and reports whether there was one.
func (t *Task) fillStep() bool {
	f := t.nextFill()
	if f == nil {
		return false
	}
	t.hasUncommitted = true
	isDone := f.step()
	if isDone {
		*f.whole = t.carried.Past().FedElsewhere()
	}
	return true
}
