package state

import "github.com/kolkstreams/kolk/internal/state/element"

// Elements describes a store with many rows for each key, named as package element says. The key
// serde and DecodeKey of its Decl are those of the record's key alone.
type Elements struct {
	// Serde is the serde of the elements. If it is nil, only the operator understands them, and people
	// see bytes.
	Serde any
}

// RecordKey returns what DecodeKey takes for the key of a changelog record.
func (d *Decl) RecordKey(name []byte) []byte {
	if key, _, ok := element.Cut(name); ok && d.Elements != nil {
		return key
	}
	return name
}

// IsAuxiliary reports whether a row is a header or an index, which has no value of the store's
// serde.
func (d *Decl) IsAuxiliary(name []byte) bool { return d.Elements != nil && element.IsAuxiliary(name) }
