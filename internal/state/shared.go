package state

// Rows reads the rows of a key-value store without a TTL. A row is its time, as 8 bytes in
// big-endian order, and its value.
type Rows interface {
	// Get returns a row, which is valid until the next call; nil if there is none.
	Get(key []byte) ([]byte, error)
	// Scan is like that of a Backend, but panics with a Broken. visit must not read.
	Scan(from, to []byte, reverse bool, visit func(key, row []byte) bool)
	// Len returns the number of rows.
	Len() int64
}

// Shared is a key-value store that many goroutines read, and only Restore writes.
type Shared interface {
	Live
	// Peek returns a row as Rows.Get does, if memory tells. It may run beside Peek, Ask and Stats.
	Peek(key []byte) (row []byte, isKnown bool)
	// Order builds the index that PeekRange needs.
	Order()
	// PeekRange visits the entries with from <= key < to. It may run beside itself, and like Peek.
	PeekRange(disk Snapshot, from, to []byte, reverse bool, visit func(Found) bool)
	// Cache takes the row that the backend shows for a key; nil if it shows none.
	Cache(key, row []byte)
	// Get returns a value and its time.
	Get(key []byte) (value []byte, at int64, ok bool)
	// Len returns the number of rows.
	Len() int64
}
