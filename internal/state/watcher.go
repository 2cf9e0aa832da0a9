package state

// Watcher learns how operators and processors use single entries of a store, so that it can tell
// when a record meets what a later one has left. Ranges and queries do not call it.
type Watcher interface {
	// Use is called for an entry that is read or written. at is the time of its last write before
	// that, or Unwritten.
	Use(name []byte, at int64, how Access)
	// Expire is called for an entry whose TTL has ended at a time.
	Expire(name []byte, at int64)
	// IsSuspicious reports whether the present record is out of order. Only then is the time of an
	// entry worth a read that the operation itself does not need.
	IsSuspicious() bool
}

// Access says how an entry is used.
type Access uint8

// An update has both bits.
const (
	Reads Access = 1 << iota
	Writes
)

// Unwritten is the time of an entry that does not exist, or whose time is not known.
const Unwritten = -1
