package rows

// Watcher sees how operators and processors use single entries of a Table.
type Watcher interface {
	// Before is called before an entry is used, and reports whether the watcher follows it. reads is
	// set if the outcome depends on what the entry has.
	Before(name []byte, reads bool) bool
	// Wrote is called after an entry that the watcher follows was written.
	Wrote(name []byte)
}

// Announce calls Watcher.Before, if the table has a watcher.
func (t *Table) Announce(name []byte, reads bool) (isWatched bool) {
	return t.Watcher != nil && t.Watcher.Before(name, reads)
}

// Inspect is Get for a watcher, which must not make a record fail. value is nil if the serde fails.
func (t *Table) Inspect(name []byte, withValue bool) (value []byte, at int64, ok bool) {
	value, cell, at, ok := t.Last(name)
	switch {
	case !ok || t.gone(at):
		return nil, 0, false
	case !withValue:
		return nil, at, true
	case cell == NoCell:
		return value, at, true
	}
	defer func() { _ = recover() }()
	if b, err := t.cells.Encoded(cell); err == nil {
		value = b
	}
	return value, at, true
}

// Suppose calls f, for which Last finds an encoded value that does not expire, whatever the name.
// nil stands for no entry. f must not write.
func (t *Table) Suppose(value []byte, f func()) {
	watcher := t.Watcher
	t.supposed, t.Watcher = &value, nil
	defer func() { t.supposed, t.Watcher = nil, watcher }()
	f()
}
