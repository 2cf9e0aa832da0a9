package query

import (
	"sync/atomic"
	"time"
)

// betweenCalls is how long a handler may take from its Send to its read, or between two reads.
const betweenCalls = 100 * time.Millisecond

// Callers tracks calls of Send and reads with a token, so that a planned stop can wait for them.
// The zero value is ready, and safe for concurrent use.
type Callers struct {
	inFlight atomic.Int64
	lastEnd  atomic.Pointer[time.Time]
}

// Begin notes a call. End must follow.
func (c *Callers) Begin() { c.inFlight.Add(1) }

// End notes that a call has returned.
func (c *Callers) End() {
	c.lastEnd.Store(new(time.Now()))
	c.inFlight.Add(-1)
}

// AreWaiting reports whether a call is in flight, or a handler may be about to make its next one.
func (c *Callers) AreWaiting() bool {
	if c.inFlight.Load() > 0 {
		return true
	}
	last := c.lastEnd.Load()
	return last != nil && time.Since(*last) < betweenCalls
}
