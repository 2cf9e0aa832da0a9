// Package rows is the engine of all stores. It keeps entries as bytes, and takes them through the
// layers of package state: dirty, pending, frozen, and in the backend. It has no type parameters,
// so it is compiled once, and not into the packages of users.
//
// These are the kinds of stores, each a state.Live:
//
//   - Table has entries by name, which may expire by a TTL.
//   - Timed has entries by key and place in time, in segments that expire as a whole.
//   - Versioned has the values that each key has had.
//   - Join has the records of one side of a join of two streams, by key and time.
//   - Ordered has entries that wait for their turn, all in memory.
//
// A Queue finds the earliest of those rows of a Table that are named by a time.
//
// A typed front encodes keys and values, and calls one of them. It may keep dirty values in their
// Go type: see Cells.
//
// # Decoded aggregates
//
// An aggregate of numbers and booleans always goes into a cell if its serde is lossless. For other
// aggregates a Keeper decides. The reference is a store that encodes at each write and decodes at
// each read. A program cannot tell the two apart unless a function keeps its aggregate, or relies
// on the capacity of a slice:
//
//  1. A cell has what the serde would decode, in memory that the program does not have. A write
//     establishes this with jsonplan.Trip, or else it encodes. So a value that the serde refuses,
//     or that may be too large, fails its own record.
//  2. A read returns a copy. The exception is the function whose result replaces the cell: it gets
//     the cell itself, if its failure ends the transaction. Err then prevents a flush.
//  3. The function's result goes downstream as it is, and Trip does not change it. If operators see
//     each update, the cell shares no memory with the result.
//  4. Otherwise the cell keeps memory of the result, which only OnCommit holds. The next function
//     for the entry changes that memory, but its result also replaces the held one. OnCommit calls
//     Settle before it sends, which encodes and drops all cells.
//
// By 1 and 2, each function gets what the reference would give it. By 3 and 4, so does each
// operator downstream, and none reaches a cell. A commit only replaces cells by their bytes, so its
// moment changes nothing. With store.KeepDecoded, the user vouches for 1 in place of Trip.
//
// # Rows in memory
//
// Memory has one row for each entry in use: key, time and value, as bytes without pointers (package
// packed). So the garbage collector has nothing to follow. The rows of Join and Ordered have no
// time before their value.
//
//   - A row has the committed value. Dirty writes lie beside the rows (changes.go). A commit copies
//     them into the rows, and an abort drops them. Queries see the rows, and so never a dirty
//     write.
//   - A row stays in memory until a checkpoint has written it. When there is no room, written rows
//     leave chunk by chunk, the oldest chunk first. Rows that were used lately stay for another
//     round.
//   - A Bloom filter knows the keys that are only on disk. So a key that was never written seldom
//     costs a read of the disk. The filter of a Join has keys without their times.
//   - Timed has a table of rows for each segment, and Join has several. A segment is dropped as a
//     whole when all its entries have expired (segmented.go).
//   - The rows of Ordered never leave memory: these are the rows of Suppress, and the unmatched
//     records of outer joins. Heaps beside them say which row is next.
package rows
