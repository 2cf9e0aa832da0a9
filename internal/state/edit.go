package state

// Editor is a Live whose entries can be corrected from outside. The stores of tables implement it.
type Editor interface {
	// Edit gives an entry that a query has found another encoded value, or deletes it if value is nil.
	// The entry keeps its times. A new entry has only Key and At. Like a write, Edit may panic.
	Edit(entry Found, value []byte) Edit
}

// Edit is a corrected entry, decoded for the operators downstream.
type Edit struct {
	Key, Old, New  any   // Old and New are nil if there is no value
	OldErr         error // the old value cannot be decoded
	Start, End, At int64
	IsHistory      bool // the key has a newer version
}
