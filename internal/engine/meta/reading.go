package meta

// Reading is one pass over a partition of a user's topic, by one application. It begins with a
// first start, a reset or a restore, and lasts through all restarts and deploys.
type Reading struct {
	ID   Number // never 0
	From Number // its first offset; a restore may set it before the pass has an id
	// Knows is the time of the last replay before the pass has begun, in ms.
	Knows Number
	// End is the offset after the last copy that the pass takes in place of its original.
	End Number
}

func (r Reading) has(offset int64) bool { return r.ID.IsSet && r.From.IsSet && r.From.Value <= offset }

// Readings say by which pass a record has come into the state. A replay of a dead letter names the
// pass in which the record has failed. Any other pass must take only one of original and copy.
type Readings struct {
	Present Reading
	Saved   Reading // that of the savepoint from which the state was restored
}

// AreKnown reports whether any is.
func (x Readings) AreKnown() bool { return x.Present.ID.IsSet || x.Saved.ID.IsSet }

// Of returns the id of the pass that has read an offset, or will; 0 if it is none of the two.
func (x Readings) Of(offset int64) int64 {
	switch {
	case x.Present.has(offset):
		return x.Present.ID.Value
	case x.Saved.has(offset):
		return x.Saved.ID.Value
	}
	return 0
}

// Repeats reports whether one of the two reads an offset that has failed in another pass. If that
// pass is not known, it may be the saved one.
func (x Readings) Repeats(offset, failedIn int64) bool {
	if failedIn == 0 {
		return x.Present.has(offset)
	}
	own := x.Of(offset)
	return own != 0 && own != failedIn
}

// PrefersCopy reports whether the pass that reads an offset leaves that record out, and takes its
// copy. The record has failed in a pass, and was replayed at a time in ms. A pass that has begun
// before that may have taken the original already.
func (x Readings) PrefersCopy(offset, failedIn, replayedAt int64) bool {
	r := x.Present
	if !r.has(offset) {
		r = x.Saved
	}
	return r.has(offset) && r.ID.Value != failedIn && replayedAt <= r.Knows.Or(0)
}

// Continued returns them for a pass that goes on from their offset, and has yet to begin.
func (x Readings) Continued() Readings {
	saved := x.Saved
	if x.Present.ID.IsSet {
		saved = x.Present
	}
	saved.End = Number{}
	return Readings{Saved: saved}
}

// restored is Continued for the restore of a savepoint.
func (x Readings) restored(to *Restore) Readings {
	if !to.KeepsOffsets || to.IsNew {
		return Readings{}
	}
	out := x.Continued()
	if to.Waiting > 0 {
		out.Present.From = Some(to.Next - to.Waiting)
	}
	return out
}
