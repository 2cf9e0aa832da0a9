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
package rows
