//go:build scenarios

package catalog

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/topology"
)

// Case is a topology with its settings and its input. Each operator writes its results to a topic
// of its own, so Check can name the first one that is wrong. Do not change a Case.
type Case struct {
	Topics             []Topic
	Bursts             []Burst // the first is a backlog: write it before the application starts
	MaxIdle, CloseIdle time.Duration
	MaxAhead           time.Duration
	IsStrict           bool // the topology has NewStrict(MaxDelay), or else NewUnordered
	MaxDelay           time.Duration
	// Patience is how long results may take after the last burst, without faults and costs.
	Patience time.Duration

	nodes       []*node // parents come first
	partitions  int
	end         int64 // the time of the records that make all others due
	closesAll   bool  // CloseIdle is longer than the input takes
	isLive      bool
	hasArrivals bool // see DrawArriving
	isService   bool // see DrawService
	isWatched   bool
	log         []logged // only in the case of a reference

	// derive computes these.
	references map[int]*reference // by Observed.Backlog; Check adds them
	times      map[int64]int64    // what TimedBy gives for the input records, by value
	strays     map[int]Record     // by the index of the input record that each follows
	slack      int64              // no result is due longer than this after its records
	newest     int64              // of all input
	old        []int64            // the times of the records that have more lag than their sources admit
}

// Topic is a topic of the user. It must exist before the application starts, and keep all records.
type Topic struct {
	Name       string
	Partitions int32
	IsInput    bool // bursts write it
	IsStream   bool // it is an input, and the task that reads it decodes its records as events
	IsOutput   bool // Check needs its records
	IsCompact  bool // a table is restored from it, so its cleanup.policy must be compact
}

// Burst is input that is written as one transaction.
type Burst struct {
	Pause   time.Duration // on the wall clock, before the burst
	Records []Record

	followsGrowth bool // see Growth
}

// Record is a record of a topic. A nil Value is null.
type Record struct {
	Topic      string
	Partition  int32
	Key, Value []byte
	Time       int64 // Unix milliseconds, before the wall clock
}

// Hooks let records cost time. The functions may be nil.
type Hooks struct {
	// Work is called for each record that an operator sends.
	Work func(node string)
	// Call is called by the function of each LookUpAsync. After an error the call is tried again.
	Call func(ctx context.Context, node string) error
	// Inspect is called for each record of a stream's source, before any node gets it. It may panic.
	// A build that has it has one more operator there.
	Inspect func(value int64)
	// Flaw, unless it is the zero value, makes the build a wrong one.
	Flaw Flaw
	// Bug, unless it is the zero value, adds a function, and IsWrong makes that a wrong one.
	Bug     Bug
	IsWrong bool
	// Suffix ends the names of the topics that the build writes.
	Suffix string
	// Change, unless it is 0, makes the build another one with the same outputs.
	Change Change
	// WithoutOrder builds a strict case with NewUnordered.
	WithoutOrder bool
	// Extras are declared beside the nodes of the case.
	Extras []Extra
	// DeclaresNew says that their stores continue no store that was removed.
	DeclaresNew bool
	// Repartitions puts a Repartition with the old partition count after a stream that grows.
	Repartitions bool
	// RepartitionName, unless it is empty, is the name of that Repartition.
	RepartitionName string
	// Reroutes, unless it is 0, gives the topics that grow Repartitioned with so many partitions.
	Reroutes int
	// DeclaresPartitioners gives PartitionedAs to all topics whose state librdkafka has placed.
	DeclaresPartitioners bool
	// More, if set, declares operators that the oracle does not know.
	More func(*topology.Builder)
}

// Change is a store that a new version adds, which counts the events of an input.
type Change int

// The changes. A version that starts from a savepoint cannot have counted the earlier events.
const (
	CountsAll Change = iota + 1
	CountsNone
)

// Drop is a call of kolk.Hooks.OnDrop. It may repeat, and may be of an aborted transaction.
type Drop struct {
	Node   string
	Reason processor.Reason
	Time   int64 // Unix milliseconds
}

// Observed is what an application has made of all bursts.
type Observed struct {
	// Outputs are the committed records of all output topics, each partition in its order.
	Outputs []Record
	Drops   []Drop
	// EndedAt is the event time to which the end of the input has advanced, in ms; else 0.
	EndedAt int64
	// WasCutOver says that a cut-over has made throttled rows leave before their time.
	WasCutOver bool
	// Took is the time from the first start until the last burst was written. If faults have made
	// it as long as CloseIdle, records may be late.
	Took time.Duration
	// Backlog is the last burst that was written before the first start.
	Backlog int
	// WasUnordered says that a build with Hooks.WithoutOrder has run.
	WasUnordered bool
	// WasUnsteady says that a burst of a live case has missed its moment, so records may be late.
	WasUnsteady bool
	// WasPausedAtEnd says that a command has asked for all written records to be processed. The next
	// ones of a slow producer then come after later ones.
	WasPausedAtEnd bool
	// Drains say when such commands have run. The records that were then on their way may be late.
	Drains []Drain
	// HaveInputsChanged says that a deploy has added or removed an input, so ties may have swapped.
	HaveInputsChanged bool
	// Extras are those that any build has had.
	Extras []Extra
	// Alerts are the notices of wrong results that instances of a watched case have had.
	Alerts []Alert
	// Timing is nil if results may take any time.
	Timing *Timing
}

// ErrMissing says that nothing is wrong, except that due results or alerts have not come.
var ErrMissing = errors.New("results are missing")

// LongestWait returns how long a record may wait for others in each task on its way.
func (c *Case) LongestWait() time.Duration { return max(c.MaxIdle, c.MaxDelay) }

// Oldest returns a time that no input record is older than, in Unix milliseconds.
func (c *Case) Oldest() int64 {
	oldest := c.newest
	for _, b := range c.Bursts {
		for _, r := range b.Records {
			oldest = min(oldest, r.Time)
		}
	}
	return oldest
}

// Newest returns the time of the newest input record.
func (c *Case) Newest() int64 { return c.newest }

func (n *node) makesPairs() bool {
	return len(n.parents) > 1 && n.out == aStream && n.has(hasClock) && !n.has(looksUp)
}

// ReleasesPairsAtOnce reports whether the results of a join of streams wait for rows from one of
// their own sources. One row can release hundreds, and that work is not divided into steps.
func (c *Case) ReleasesPairsAtOnce() bool {
	return slices.ContainsFunc(c.nodes, func(n *node) bool {
		if !strings.HasSuffix(n.name, "JoinTableWithin") {
			return false
		}
		ofStream, ofTable := n.parents[0].upstream(), n.parents[1].upstream()
		sharesSource := slices.ContainsFunc(ofStream, func(m *node) bool { return slices.Contains(ofTable, m) })
		return sharesSource && slices.ContainsFunc(ofStream, (*node).makesPairs)
	})
}

// JoinsPairs reports whether the results of a join of streams reach another one. One record can
// then have thousands of results.
func (c *Case) JoinsPairs() bool {
	isJoin := (*node).makesPairs
	return slices.ContainsFunc(c.nodes, func(n *node) bool {
		return isJoin(n) && slices.ContainsFunc(n.upstream(), func(m *node) bool { return m != n && isJoin(m) })
	})
}
