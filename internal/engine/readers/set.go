package readers

import (
	"log/slog"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/carried"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/engine/keycheck"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/engine/stores"
)

// Reader is the typed side of an input. It decodes records and passes them to the operators.
type Reader interface {
	// Decode decodes r, and keeps the key and the value until Process or the next Decode. It
	// returns the event time, which is negative if there is none. ok is false if the record was
	// dropped; Decode has then counted the record.
	Decode(r *input.Record) (at int64, ok bool)
	// Peek returns the event time that Decode will return, or a negative one if that will drop the
	// record. It counts and sends nothing, but replaces the decoded record. An error is one that no
	// policy skips.
	Peek(r *input.Record) (at int64, err error)
	// Process passes the decoded record to the operators.
	Process(r *current.Rec)
	// Row encodes the decoded record as a row of a table; a nil value is a delete. The bytes are
	// valid until the next call.
	Row() (key, value []byte, err error)
	// DecodeKey returns a key of the input, for people to read.
	DecodeKey(key []byte) (any, error)
}

// Config is what the readers of a task need from it.
type Config struct {
	Sub       *graph.Sub
	Partition int32
	Topics    []string // the full names of the inputs

	Queues  *input.Queues
	Current *current.Record
	Carried *carried.Facts
	Drops   *drops.Counters
	Stores  *stores.Set
	Clocks  *clocks.Clocks

	// The rest are the fields of engine.Config.
	App                       string
	Log                       *slog.Logger
	Plan                      *progress.Plan
	SkipRecords               []string
	Replays                   *current.Replays
	MaxIdle, MaxAhead, Leeway int64
	Wall                      func() int64
	CheckWall                 func(at int64)
	Partitions                func(topic string) int32
	CheckGrowth               func(topic string) error
}

// Set has the readers of a task, by input. It must not be copied after Open.
type Set struct {
	env             Config
	sources         []source
	partitionChecks []*keycheck.PartitionCheck
	watches         map[string]*storeWatch // by store
	suspicions      []suspicion

	isDecoding    bool // a reader is decoding a record; the record has changed nothing yet
	hasOtherClock bool // see NoteOtherClock
}

// source is one input. Only its reader is built again after a rollback.
type source struct {
	reader    Reader
	guard     keycheck.Guard
	replays   map[int64]current.Replacement // by the offset of the original
	feedsTime bool                          // see progress.Plan.FeedsEventTime
}

// Open prepares the inputs, which have no readers yet.
func (t *Set) Open(c Config) {
	*t = Set{env: c, sources: make([]source, len(c.Sub.Inputs))}
	for i, in := range c.Sub.Inputs {
		t.sources[i].replays = c.Replays.In(c.Topics[i], c.Partition)
		var check *keycheck.PartitionCheck
		if in.ChecksPartitions {
			check = &keycheck.PartitionCheck{Topic: c.Topics[i], HasPartitioner: in.HasPartitioner, HasRows: in.HasRows}
		}
		t.partitionChecks = append(t.partitionChecks, check)
	}
	t.watchStores()
}

// ForgetOperators is called before the operators are built.
func (t *Set) ForgetOperators() {
	for i := range t.sources {
		t.sources[i].reader = nil
	}
	for _, w := range t.watches {
		w.forget()
	}
}

// Unread returns an input that needs a reader and has none, or nil.
func (t *Set) Unread() *graph.Input {
	for i, in := range t.env.Sub.Inputs {
		if t.sources[i].reader == nil && in.Pattern == nil {
			return in
		}
	}
	return nil
}

// Interrupt is called after a panic. It reports whether that has interrupted the decoding of a
// record, which has changed nothing and can be repeated.
func (t *Set) Interrupt() (wasDecoding bool) {
	wasDecoding, t.isDecoding = t.isDecoding, false
	return wasDecoding
}

// Register registers the reader of an input. Sub.Build calls it once for each input.
func (t *Set) Register(input int, r Reader) { t.sources[input].reader = t.skipping(input, r) }

// DecodeKey returns a key of an input, for people to read.
func (t *Set) DecodeKey(input int, key []byte) (any, error) {
	if t.env.Sub.Inputs[input].Pattern != nil {
		return string(key), nil
	}
	return t.sources[input].reader.DecodeKey(key)
}

// popHead moves past the head, which was processed or dropped.
func (t *Set) popHead(input int) {
	if err := t.env.Queues.Pop(input); err != nil {
		current.Fatal(err)
	}
	t.env.Carried.NoteRecord(input)
}

// PartitionCheck returns the check of an input's keys; nil if the keys are not checked.
func (t *Set) PartitionCheck(input int) *keycheck.PartitionCheck { return t.partitionChecks[input] }

// PartitionChecks returns the checks of all inputs whose keys are checked.
func (t *Set) PartitionChecks() (out []keycheck.PartitionCheck) {
	for _, p := range t.partitionChecks {
		if p != nil {
			out = append(out, *p)
		}
	}
	return out
}

// InputOf returns the input with this topic, or -1.
func (t *Set) InputOf(topic string) int { return slices.Index(t.env.Topics, topic) }

// Strays returns the nodes of drops.Counters.Stray, unless the samples of the inputs explain their
// keys.
func (t *Set) Strays() []*graph.Node {
	for _, p := range t.partitionChecks {
		if p != nil && p.Misplaced > 0 {
			return nil
		}
	}
	return t.env.Drops.Strays()
}

// SourceOf returns the input whose topic serves as a store's changelog; -1 if the store has a
// changelog of its own.
func (t *Set) SourceOf(slot int) int {
	d := t.env.Sub.Stores[slot]
	if d.Source == "" {
		return -1
	}
	return slices.Index(t.env.Topics, d.Source)
}
