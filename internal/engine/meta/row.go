package meta

import (
	"strings"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// spec is a row as the table states it.
type spec struct {
	name    string // a part in angle brackets stands for an owner
	as      encoding
	room    room
	restore rule
	home    home
}

// encoding says in which section of the metadata a number is. That decides what a task does with it
// whose release does not know the name.
type encoding uint8

const (
	entry        encoding = iota + 1 // in the map of Kafka Streams; such a task drops it
	clock                            // among the clocks; a task computes it for each commit
	carriedClock                     // among the clocks; every task commits it again
	mark                             // in the marks, by the hash of its name; such a task drops it
)

// room says what becomes of a number if the metadata is longer than brokers accept.
type room uint8

const (
	mayGo room = iota // with the others of its encoding
	spare             // before anything else: see spares
	stays
)

// home says where a Meta has the numbers of a row. One of the first five fields is set.
type home struct {
	field     func(*Meta) *Number
	markField func(*Marks) *Number
	entries   entryKind
	clock     clockKind
	mark      MarkKind

	api string // the name that callers use, unless it is that of a field
	// owners lists those of a MarkKind that a restore changes. Hashes do not tell them.
	owners func(*graph.Sub) []string
	// backfill changes the numbers after a backfill; nil if they stay.
	backfill func(*Meta, *row, *Backfill)
}

// entryKind stands for a row of the table whose entries are in a map of Meta.
type entryKind uint8

const unknownEntries, finalEntries entryKind = 1, 2

func metaField(in func(*Meta) *Number) home  { return home{field: in} }
func markField(in func(*Marks) *Number) home { return home{markField: in} }

// row is a spec with what follows from its name.
type row struct {
	spec
	home
	prefix   string // the name without its owner
	hasOwner bool
	hash     uint32 // of prefix
}

func (r *row) matches(name string) bool {
	return name == r.prefix || r.hasOwner && strings.HasPrefix(name, r.prefix)
}

// The rows of the table, and indexes of them.
var (
	rows                                 []*row
	entryFields, clockFields, markFields []*row
	entryRows                            [finalEntries + 1]*row
	clockRows                            [clockKinds]*row
	markRows                             [markKinds]*row
)

func init() {
	for _, s := range table {
		r := &row{spec: s, home: s.home}
		r.prefix, _, r.hasOwner = strings.Cut(s.name, "<")
		r.hash = NameHash(r.prefix)
		rows = append(rows, r)
		switch {
		case r.markField != nil:
			markFields = append(markFields, r)
		case r.field != nil && r.as == entry:
			entryFields = append(entryFields, r)
		case r.field != nil:
			clockFields = append(clockFields, r)
		case r.entries != 0:
			entryRows[r.entries] = r
		case r.clock != 0:
			clockRows[r.clock] = r
		default:
			markRows[r.mark] = r
		}
	}
}
