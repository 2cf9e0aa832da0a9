package erase

import "github.com/kolkstreams/kolk/internal/instance/correction"

// The journal has only the hash of a key. So the tools that repeat an erasure search the key among
// the owners of rows: see state.Decl.Owner.

// IsOf reports whether a correction was of the owner of a row.
func IsOf(e correction.Entry, owner []byte) bool {
	e.Tail = 0 // Owner has cut it off
	return e.Concerns(e.Store, owner)
}
