package worker

import (
	"context"
	"runtime"

	"github.com/kolkstreams/kolk/internal/instance/forecast"
)

// Loads limits how many tasks fill their stores from the changelogs at a time. Each of them needs
// memory to sort the rows, and to build the tables of its database. As many tasks are restored as
// there are processors. The others wait, so that the first tasks run as early as possible.
//
// There is one more place, for tasks with little to read. So they need not wait until a large store
// is restored.
type Loads struct {
	// Memory is what each task may use to sort rows, in bytes.
	Memory int64
	places chan struct{} // has an element for each task that loads
	small  chan struct{} // the same for the further place
	speed  forecast.Speed
}

const (
	leastLoadMemory = 16 << 20 // with less, a large store would make too many files
	mostLoadMemory  = 64 << 20
	smallLoad       = 100_000 // records
)

// NewLoads returns Loads that share memory, in bytes.
func NewLoads(memory int64) *Loads {
	n := min(max(1, memory/leastLoadMemory-1), int64(runtime.GOMAXPROCS(0)))
	return &Loads{Memory: min(max(4<<20, memory/(n+1)), mostLoadMemory), places: make(chan struct{}, n),
		small: make(chan struct{}, 1)}
}

// begin waits until a task may load a number of records. The task has to call done afterwards.
func (l *Loads) begin(ctx context.Context, records int64) (done func(), err error) {
	if records == 0 {
		return func() {}, nil
	}
	small := l.small
	if records > smallLoad {
		small = nil
	}
	select {
	case l.places <- struct{}{}:
		return func() { <-l.places }, nil
	case small <- struct{}{}:
		return func() { <-small }, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// IsBusy reports whether a task loads.
func (l *Loads) IsBusy() bool { return len(l.places)+len(l.small) > 0 }
