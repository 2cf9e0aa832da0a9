package meta

// Reading is one pass over a partition of a user's topic, by one application. It begins with a
// first start, a reset or a restore, and lasts through all restarts and deploys.
type Reading struct {
	ID   Number // never 0
	From Number // its first offset; a restore may set it before the pass has an id
}

func (r Reading) has(offset int64) bool { return r.ID.IsSet && r.From.IsSet && r.From.Value <= offset }

// Readings say by which pass a record has come into the state. A replay of a dead letter names the
// pass in which the record has failed. Any other pass has had a try of its own at the record, and
// must not take the copy too.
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

// restored returns them for an application that has yet to begin its own pass.
func (x Readings) restored(to *Restore) Readings {
	if !to.KeepsOffsets || to.IsNew {
		return Readings{}
	}
	out := Readings{Saved: x.Saved}
	if x.Present.ID.IsSet {
		out.Saved = x.Present
	}
	if to.Waiting > 0 {
		out.Present.From = Some(to.Next - to.Waiting)
	}
	return out
}
