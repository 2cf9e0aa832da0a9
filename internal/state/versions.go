package state

// Written is the outcome of a write to a versioned store.
type Written uint8

// The outcomes of a write.
const (
	// Refused: the version is too old, and nothing has changed. See Env.TakesOldRows.
	Refused Written = iota
	// Past: the key has a newer version.
	Past
	// Latest: the version is the newest of its key.
	Latest
)

// Versions is a versioned store as typed operators use it. The store's Live implements it. Times
// are in ms. Like the methods of a Live, the methods panic with a Broken if the backend fails.
type Versions[K comparable, V any] interface {
	// Latest returns the newest value and the time from which it is valid.
	Latest(key K) (value V, from int64, ok bool)
	// At returns the value that was valid at a time, and its start. If the time is older than the
	// history, At knows only the newest value, which may have been valid already.
	At(key K, at int64) (value V, from int64, ok bool)
	// Oldest returns the oldest time for which At knows more than the newest value.
	Oldest() int64
	// Write puts a value that is valid from at, or a delete if has is false. old is the value that
	// was valid at this time before. The caller counts the writes that were refused.
	Write(key K, value V, has bool, at int64) (old V, had bool, done Written)
}
