// Package state is the interface between the engine and the stores. It says how to open a store
// from its handle, and how to move the store's bytes between the layers. Engine and backends see
// only bytes. Operators use the typed interfaces, such as Table and Windows.
//
// A store has four layers, from the newest to the oldest:
//
//   - dirty entries, written by the open transaction
//   - committed entries that the backend does not have yet
//   - frozen entries, which a checkpoint is writing to the backend
//   - the backend, which has the rows of the last checkpoint
//
// A Live is the memory of one store, with the first three layers. A Backend holds the rows of all
// stores of a task.
//
// # The packages of this layer
//
//	rows        the engine of all stores, on bytes
//	packed      rows in memory, without pointers
//	bloom       filters of the keys that are only on disk
//	segment     the clock of stores that expire by event time
//	element     the names of rows, in stores that have many for one key
//	collection  maps, lists and timers by key
//	span        windows, sessions and joins as numbers
//	extsort     the external sort of bulk loads
//	sst         reads and writes the table files of Badger
//	scratch     a backend for state that ends with its process
//	diskfree    the free space of a file system
//	stale       the bound and the age of a stale read
//	seal        the kinds of options
//
// The public packages store and window belong to this layer too. Package store has the typed
// fronts, and its packages badgerstore and memstore are the backends.
//
// Every store of a built topology has a Layout. Tools take rows apart by it alone.
package state
