package state

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/state/element"
)

// Layout says what the rows of a store consist of. The code that writes the rows declares it. Tools
// go by the layout alone, and never by the Kind of a store or the names of its serdes.
//
// The name of a row is the key of its changelog record. It has the key of the operator's record,
// for example:
//
//	key                          ByKey
//	key | start | number         ByWindow
//	key | end | start            BySession
//	length | key | element       with Decl.Elements
//	0 | time | key | number      with Margins of 9 and 4
//
// A layout is not stored, and is no part of the store's format.
type Layout struct {
	// Form is 0 if the layout was not declared. Build refuses such a store.
	Form Form
	// Key is the serde of the keys in the names. Value is the serde of the user's values in the rows.
	// Value is nil if only the operator can find them, and nothing can convert them then.
	Key, Value any
	// Margins returns the number of bytes before and after the key in a name. It is nil if only Form
	// and Decl.Elements add bytes. If it is set, people see whole names as bytes.
	Margins func(name []byte) (head, tail int)
	// Rewrite passes each of the user's values in a row to f, and returns the changed row. It is nil
	// if a row is one such value. If it is set, people see whole rows as bytes.
	Rewrite func(row []byte, f func(value *[]byte) error) ([]byte, error)
	// ValueName returns what Decl.Value would be with another serde. Nil stands for serde.Name.
	ValueName func(value any) string
	// Repeats names the stores of the same operator of whose values the rows have copies.
	Repeats []string
	// Score returns the bytes by which the rows rank a value. Scores calls visit with the name and
	// the score of each row that one of these rows ranks. Those are in this store if it has a Value,
	// and else in the operator's table. Names lack the Tail of the form. Only rankings have the two.
	Score  func(value any) []byte
	Scores func(name, row []byte, visit func(ranked, score []byte))
	// Stays reports whether a row stays in its partition when partitions are added. If it is nil, all
	// rows move with their keys.
	Stays func(name []byte) bool
	// IsByID is set if the names have ids in place of keys, and their times are not windows of the
	// user. A record of any key may need any row, so rows are copied to added partitions.
	IsByID bool
	// IsInternal is set if rows mean something only to their operator. No tool loads, sets or
	// compares them.
	IsInternal bool
	// HasContributions is set if the rows say what those of a grouped table have sent to a repartition
	// topic. No node has such a store as its WrittenStore. A command that changes the table or its
	// aggregates from outside drops meta.WholeStore instead, and the task fills the store again.
	HasContributions bool
	// Decides is set if the table of the operator follows from these rows alone.
	Decides bool
	// Erasure says how a key is erased. An operator that remembers rows needs engine.Context.OnErased.
	Erasure Erasure
	// IsBare is set if a row in the backend does not begin with the time of its last write.
	IsBare bool
	// IsAppended is set if each changelog record is a row of its own, so compaction gains nothing.
	IsAppended bool
	// HasWallTimes is set if changelog records have the time of their sending, and no event time.
	HasWallTimes bool
}

// Form says by what the entries of a store are told apart.
type Form uint8

// The forms of stores.
const (
	ByKey     Form = iota + 1
	ByWindow       // key and start
	BySession      // key, end and start
	ByVersion      // key, and the time of the changelog record
	ByElement      // key, and an element of the user
)

// The lengths in bytes of what follows the key in a name. They are those of Kafka Streams.
const (
	WindowTail  = 12 // start and sequence number
	SessionTail = 16 // end and start
)

// Tail returns the length of the window or session at the end of a name, or 0.
func (f Form) Tail() int {
	switch f {
	case ByWindow:
		return WindowTail
	case BySession:
		return SessionTail
	}
	return 0
}

// ExpiresBy returns the time by which a window or session expires.
func (f Form) ExpiresBy(start, end int64) int64 {
	if f == BySession {
		return end
	}
	return start
}

// FormOf returns the form of a store that users can query. It is for clients of the HTTP API, which
// gives only the Kind.
func FormOf(kind string) Form {
	switch kind {
	case "window":
		return ByWindow
	case "session":
		return BySession
	case "versioned":
		return ByVersion
	case "map", "list", "timers":
		return ByElement
	}
	return ByKey
}

// KeyOf returns the key of the record to which a row belongs.
func (d *Decl) KeyOf(name []byte) ([]byte, error) {
	head, tail := 0, d.Layout.Form.Tail()
	if d.Layout.Margins != nil {
		head, tail = d.Layout.Margins(name)
	}
	key, err := Cut(name, head, tail)
	if d.Elements == nil || err != nil {
		return key, err
	}
	if key, _, ok := element.Cut(key); ok {
		return key, nil
	}
	return nil, errLayout
}

// HasManyRows reports whether the key of a record can have several rows.
func (d *Decl) HasManyRows() bool {
	l := &d.Layout
	return !l.IsByID && (l.Form != ByKey || d.Elements != nil || l.Margins != nil || l.Erasure.Tail > 0)
}

// Owner is KeyOf without the slot of a ranking. So all rows of a record's key have one owner.
func (d *Decl) Owner(name []byte) ([]byte, error) {
	key, err := d.KeyOf(name)
	if err != nil {
		return nil, err
	}
	return Cut(key, 0, d.Layout.Erasure.Tail)
}

// OwnerSerde returns the serde of what Owner returns.
func (d *Decl) OwnerSerde() any {
	if key := d.Layout.Erasure.Key; key != nil {
		return key
	}
	return d.Layout.Key
}

var errLayout = errors.New("it does not have the layout of its store")

// Cut returns b without its first head and its last tail bytes.
func Cut(b []byte, head, tail int) ([]byte, error) {
	if tail < 0 || head+tail > len(b) {
		return nil, errLayout
	}
	return b[head : len(b)-tail], nil
}

// Split takes a name apart for people. start and end are in ms, and 0 if the form has no Tail. The
// key keeps its Margins.
func (d *Decl) Split(name []byte) (key []byte, start, end int64, err error) {
	n := len(name) - d.Layout.Form.Tail()
	switch {
	case n == len(name):
		return d.RecordKey(name), 0, 0, nil
	case n < 0:
		return name, 0, 0, fmt.Errorf("the key %x is too short to have a window", name)
	}
	start = int64(binary.BigEndian.Uint64(name[n:]))
	if end = start; d.Layout.Form == BySession {
		start = int64(binary.BigEndian.Uint64(name[n+8:]))
	}
	if start < 0 || end < 0 {
		return name, 0, 0, fmt.Errorf("the key %x has a window before 1970", name)
	}
	if d.Ends != nil {
		end = d.Ends(start)
	}
	return d.RecordKey(name[:n:n]), start, end, nil
}

// Join returns the name of a row. Only sessions use end.
func (d *Decl) Join(key []byte, start, end int64) []byte {
	key = slices.Clip(key)
	switch d.Layout.Form {
	case ByWindow:
		return append(binary.BigEndian.AppendUint64(key, uint64(start)), 0, 0, 0, 0)
	case BySession:
		return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(key, uint64(end)), uint64(start))
	}
	return key
}
