package chaos

import (
	"fmt"
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Row identifies a row of a result by its output and its key as text.
type Row struct{ Output, Key string }

// Value is the value of a row: the number of its records, and the sum of their values if they have
// any.
type Value struct{ N, Sum int64 }

// Output is a topic that a job writes.
type Output struct {
	Rule      Rule
	Changelog string // changelog of the store with the same rows; empty if there is none
	// NeedsOrder leaves the output unchecked under at-least-once, where second copies are out of
	// order.
	NeedsOrder bool
}

// Rule says what must hold for the records of an output.
type Rule int

// The rules for outputs.
const (
	// Counted is for rows that count their own updates: 1, 2, and so on, each once. Under
	// at-least-once they may count too far.
	Counted Rule = iota
	// Versions is for rows that replace each other, never go back, and may be deleted. N is the
	// version of the left row, and Sum that of the right row, or 0 if there is none. Under
	// at-least-once older versions may come again, but the last one must be right.
	Versions
	// Totals is for sums that go up and down. The last one must be right. Under at-least-once they
	// are not checked.
	Totals
	// Events is for records that must come as often as in the batch. Each is a row of its own, and
	// N is how often it comes. Under at-least-once it may come more often.
	Events
)

// Program is a program that instances run.
type Program interface {
	Tasks(partitions int32) int
	// Topology returns the topology for an instance. A job reports each update to the meter before
	// the state can be written.
	Topology(m Meter) (*topology.Topology, error)
	// Slots returns the number of counters that the meter needs, at least one.
	Slots() int
}

// Job is a program with its input and with a batch computation of its results. It is not safe for
// concurrent use.
type Job interface {
	Program
	Inputs() []string           // topics that the job reads, internal ones aside
	Outputs() map[string]Output // topics that it writes
	Internal() []string         // its repartition topics, and those of its foreign-key joins

	First() []*kgo.Record // records that must come before all others
	Next() *kgo.Record    // one more record of input
	Touch() []*kgo.Record // records that update every row that Next has updated
	Last() []*kgo.Record  // records that may come only after all others
	Sent() int64          // the number of records that these methods have returned

	// Add adds a record of the input to the batch. Want returns the results of the batch.
	Add(*kgo.Record) error
	Want() map[Row]Value
	// Row decodes a record of an output topic or of its changelog. The value is nil if the row was
	// deleted.
	Row(output string, key, value []byte) (Row, Value, error)

	// Slot returns the counter for the updates of a row.
	Slot(Row) int
}

// Meter counts what an instance does.
type Meter interface {
	// Seen counts a record that is being processed.
	Seen(slot int)
	// First is called for the first record of a task after its operators were made.
	First(task string)
}

// Jobs has the functions that make jobs, by name.
var Jobs = map[string]func(application string, seed uint64) (Job, error){
	"baskets": newBaskets,
	"count":   newCount,
	"flights": newFlights,
	"foreign": newForeign,
	"pairs":   newPairs,
	"ranks":   newRanks,
	"waits":   newWaits,
	"wide":    newWide, // count, with a million rows

	"ordered":   newOrdered(isInOrder),
	"disorder":  newOrdered(hasDisorder),
	"unordered": newOrdered(isUnordered), // must differ from the batch
}

// NewJob returns a new job.
func NewJob(name, application string, seed uint64) (Job, error) {
	f, ok := Jobs[name]
	if !ok {
		return nil, fmt.Errorf("there is no job %q; use one of %v", name, slices.Sorted(maps.Keys(Jobs)))
	}
	return f(application, seed)
}

// Programs has further programs, which are not jobs, by name. Another package adds its own before
// it calls Child, and runs them with Harm.
var Programs = map[string]Program{}

// newProgram returns a program or a job.
func newProgram(name, application string) (Program, error) {
	if p, ok := Programs[name]; ok {
		return p, nil
	}
	return NewJob(name, application, 0)
}
