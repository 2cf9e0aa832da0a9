package catalog

import (
	"context"
	"errors"
	"time"

	"github.com/kolkstreams/kolk/processor"
)

// Topic is a topic of the user. It must exist before the application starts, and keep all records.
type Topic struct {
	Name       string
	Partitions int32
	IsInput    bool // bursts write it
	IsOutput   bool // Check needs its records
}

// Burst is input that is written as one transaction.
type Burst struct {
	Pause   time.Duration // on the wall clock, before the burst
	Records []Record
}

// Record is a record of a topic. A nil Value is null.
type Record struct {
	Topic      string
	Partition  int32
	Key, Value []byte
	Time       int64 // Unix milliseconds, shortly before the year 2000
}

// Hooks let records cost time. Both may be nil.
type Hooks struct {
	// Work is called for each record of a source.
	Work func(node string)
	// Call is called by the function of each LookUpAsync. After an error the call is tried again.
	Call func(ctx context.Context, node string) error
}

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
	// AtLeastOnce says that records may have been processed twice.
	AtLeastOnce bool
	// Took is the time from the first start until the last burst was written. If faults have made
	// it as long as CloseIdle, records may be late.
	Took time.Duration
}

// ErrMissing says that nothing is wrong, except that results which are due have not come.
var ErrMissing = errors.New("results are missing")
