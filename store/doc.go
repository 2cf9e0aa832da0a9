// Package store holds the state of operators and processors. Every store has a name and a bound.
// The name is part of the name of its changelog topic. The bound says why the store does not grow
// for ever.
//
// A store is declared once. The declaration returns a typed handle. Use the handle to connect the
// store to a processor, to open it there, and to read it from outside, in a running application or
// in a test. Operators declare their own stores and take the same options: Count("words",
// store.FiniteKeys(1e6), store.InMemory()).
//
//	var lastSeen = store.NewKeyValue(
//		"last-seen", serde.String(), serde.Int64(), store.TTL(24*time.Hour))
//
// # Bounds
//
// Use FiniteKeys if the keys come from a set that does not grow with time, such as the shops of a
// chain. Give the approximate number of keys. Use TTL if new keys keep coming, such as sessions or
// orders. An entry then expires some time after its last write.
//
// Neither bound depends on wall-clock time, so replaying the input gives the same state. Health
// reports a store that has more than twice the expected number of entries.
//
// With TTL(d), an entry expires when stream time reaches the time of its last write plus d. Reads
// do not return the entry from then on. The store deletes the entry a little later, also from the
// changelog. It divides time into pieces of d/8, and deletes the entry when the piece in which the
// entry expired has passed. A join of tables changes its result at the delete.
//
// # Windows and sessions
//
// NewWindow and NewSession declare stores whose values have a key and a place in time. Their bound
// is the retention. A window expires when another window has been written whose start is later by
// the retention. A session expires when another session has been written whose end is later by the
// retention.
//
// The store needs no deletes for expired entries. The entries lie in segments of half the
// retention, at least a minute. The next checkpoint drops a segment once all its entries have
// expired. An entry that expires before its first checkpoint never reaches the disk. The largest
// time that was written is stored with the state. So expired entries do not come back when the
// store is restarted or moved.
//
// Keys in the changelog have the format of Kafka Streams. For a window they consist of the key, the
// start and four zero bytes. For a session they consist of the key, the end and the start.
//
// # Layers
//
// A store consists of memory and a backend, usually on disk. The writes of a transaction stay in
// memory. Only the task sees them until the transaction is committed. If the transaction is
// aborted, the store is as before. The next checkpoint, some seconds later, writes the committed
// entries to the backend. The changelog, a topic in Kafka, has all committed entries. So a lost
// disk costs the time of a restore, but no data.
//
// # Values and keys
//
// The store keeps keys and values as bytes, in little more memory than the bytes themselves take: a
// count by a key of twelve bytes takes about 48 bytes. A function may change a slice that it got
// from the store: the store does not change, even if the function fails half-way.
//
// For processors and tables, numbers and structs of numbers are the cheapest values, because a
// transaction encodes each of them only once. So your own serde or marshaler must give them back
// unchanged. Other values are encoded at each write, and so are those with a field that serde.JSON
// skips. The aggregates of operators stay decoded until the commit where that changes no result, or
// with KeepDecoded.
//
// A key may have up to 64,000 bytes, or 63,968 with a TTL, windows or versions. An entry must fit
// into one record of the changelog. For a value that keeps growing, use NewMap or NewList, which
// have a row for each element. NewTimers declares a store of timers by key.
//
// Keys are the same if their encoded bytes are. So a key should be cheap to encode: a string or a
// number is cheaper than a struct in JSON.
//
// Ranges are in the order of the encoded bytes. For serde.Int64 this is the order of the numbers,
// as long as none is negative. For JSON it is not the order of the numbers.
//
// # Keys that were never written
//
// Looking for a key that was never written rarely reads the disk, because a filter in memory knows
// the keys that are only on disk. A filter takes ten to twenty bits for each key. All filters
// together take up to three eighths of kolk.Config.Memory. Beyond that the filters are wrong more
// often, and finally they are removed. When a store is opened again, it reads its keys into a new
// filter, a part at a time.
//
// # Backends
//
// A store is on disk, in Badger, unless it is declared with InMemory. Both kinds have a changelog,
// which cannot be turned off. Stores on disk share the budget kolk.Config.Memory. Applications
// cannot supply another backend: the interface is internal. They need not import badgerstore or
// memstore, which implement the two backends.
package store
