package meta

import (
	"hash/fnv"

	"github.com/kolkstreams/kolk/internal/engine/order"
	"github.com/kolkstreams/kolk/internal/state"
)

// Meta is the metadata of a committed offset. With it, the next owner of a task goes on exactly
// where the last one stopped.
type Meta struct {
	// PartitionTime is the largest event time, in ms, of the records taken from this partition; -1
	// if none was taken.
	PartitionTime int64
	// Finals has the stream time, in ms, up to which each store's final results were sent. Kafka
	// Streams reads and writes it, too.
	Finals map[string]int64
	Source Source
	SetBy  Command
	// Unknown has the entries of other releases. A restore keeps them, and a task drops them.
	Unknown map[unknownName]int64
	// Foreign is set if Kafka Streams wrote the metadata. The fields below are then empty.
	Foreign bool
	// V1 is set if the metadata has the layout of release 098006a: see ForInput.
	V1 bool

	// TransactionalID is the id of the producer that committed the offset. The next owner of the
	// task can fence this producer.
	TransactionalID string
	// Inputs are the topics that the task read, by NameHash. They distinguish a new input from one
	// whose offsets were deleted.
	Inputs []uint32
	// Parts are the stores and repartition topics that hold the results of the records before the
	// offset. A store that is not listed, or is listed with Left, was not in the version of the
	// application that committed the offset. It may lack records.
	Parts []Part
	// Forgot is set if parts with Left may be missing in Parts, because there was no room for them.
	Forgot bool
	Times  Times
	Step   Step
	// Clocks are the numbers that a task carries along, and that belong to no part.
	Clocks map[Clock]int64
	// Marks is nil if there are none, as in the offsets of 598abfd and before. Read them with Marked.
	Marks *Marks
	// Cursor is set for a sorted input. It is never left out, and 0.4.0 refuses it.
	Cursor  *order.Cursor
	Sorting Sorting
	// Positions are those of the task's changelogs, after an exactly-once commit. Encode leaves them
	// out, since they no longer hold when a command rewrites state and offsets: see WithPositions.
	Positions []Position
	Remarks
}

// Part describes a store or a repartition topic in Meta.
type Part struct {
	// Name is the NameHash of the store's full name, or of the topic's name without the
	// application's.
	Name uint32
	// Format is the FormatHash of the StoreFormat, or the short form of this hash; 0 for a topic.
	// Compare formats with SameFormat.
	Format uint64
	// Log is the LogHash of the topic that the store is restored from; 0 if it is not known.
	Log uint16
	// Retention is how long the store keeps its entries by event time, in ms; 0 if it has no
	// retention.
	Retention int64
	// Since is the event time, in ms, from which on the part has the results of all records of the
	// input. It is -1 if none are missing.
	Since int64
	// Left is the first offset whose results the part lacks, because another version of the
	// application read on without the part. It is -1 if the part is complete up to the committed
	// offset.
	Left int64
	// Clocks are the clocks of the store's operator, in ms, in the order of ClockSuffixes. A clock
	// that the operator does not have, or that has no time yet, is -1.
	Clocks [len(ClockSuffixes)]int64
	// Open describes the open windows of an aggregation. Long metadata leaves it out first, and a
	// restore keeps it.
	Open state.OpenWindows
}

// ClockSuffixes are the endings of the names of a store's clocks. For example, the operator that
// writes a window store "totals" has its stream time in the clock "totals:time". The metadata of
// offsets refers to the clocks by their index here.
var ClockSuffixes = [...]string{"", ":time", FloorSuffix, ":least", "/time", "/number", ReceivedSuffix}

// TimeClock and DelayClock are the indexes in ClockSuffixes of the stream times of operators. A
// Sequence has its stream time at index 0.
const TimeClock, DelayClock = 1, 4

// ReceivedSuffix belongs to the clock that has the largest event time an operator has received.
// It is committed only while the operator's stream time is earlier.
const ReceivedSuffix = ":received"

// FloorSuffix belongs to the clock that has the Floor of a store's state.Keep.
const FloorSuffix = ":floor"

// noClocks are the Clocks of a part without clocks.
var noClocks = func() (c [len(ClockSuffixes)]int64) {
	for i := range c {
		c[i] = -1
	}
	return c
}()

// NameHash returns the hash that stands for a name in Meta.
func NameHash(name string) uint32 {
	h := fnv.New32a()
	h.Write([]byte(name))
	return h.Sum32()
}

// Part returns the part whose Name is name, or nil if the metadata does not list it.
func (m *Meta) Part(name uint32) *Part {
	for i := range m.Parts {
		if m.Parts[i].Name == name {
			return &m.Parts[i]
		}
	}
	return nil
}

// StreamTime returns the committed stream time of a windowed aggregation or a deduplication.
func (p *Part) StreamTime() int64 { return p.Clocks[TimeClock] }
