package query

import (
	"context"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// betweenCalls is how long a handler may take from its Send to its read, or between two reads.
const betweenCalls = 100 * time.Millisecond

// Callers tracks calls of Send, reads that wait, and requests to the user's handlers, so that a
// planned stop can wait for them. The zero value is ready, and safe for concurrent use.
type Callers struct {
	inFlight  atomic.Int64
	lastEnd   atomic.Pointer[time.Time]
	requests  atomic.Int64
	isLeaving atomic.Bool
}

// Begin notes a call. End must follow.
func (c *Callers) Begin() { c.inFlight.Add(1) }

// End notes that a call has returned.
func (c *Callers) End() {
	c.lastEnd.Store(new(time.Now()))
	c.inFlight.Add(-1)
}

// AreWaiting reports whether a call or a request is in flight, or a handler of the user's own
// server may be about to make its next call.
func (c *Callers) AreWaiting() bool {
	if c.inFlight.Load() > 0 || c.HaveRequests() {
		return true
	}
	last := c.lastEnd.Load()
	return last != nil && time.Since(*last) < betweenCalls
}

// HaveRequests reports whether a request to a tracked handler is in flight.
func (c *Callers) HaveRequests() bool { return c.requests.Load() > 0 }

// Leave makes tracked handlers close their connections. A client that kept one would send requests
// to this instance until its last moment, although the load balancer has dropped it.
func (c *Callers) Leave() { c.isLeaving.Store(true) }

type requestKey struct{}

// Track returns a handler that counts the requests to h.
func (c *Callers) Track(h http.Handler) http.Handler {
	if h == nil {
		return nil // the server refuses it
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c.requests.Add(1)
		end := sync.OnceFunc(func() { c.requests.Add(-1) })
		defer end()
		if c.isLeaving.Load() {
			w.Header().Set("Connection", "close")
		}
		h.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), requestKey{}, end)))
	})
}

// endRequest stops counting the request of ctx, if there is one. A handler that watches a key ends
// only after the App, so a stop would wait for it in vain.
func endRequest(ctx context.Context) {
	if end, ok := ctx.Value(requestKey{}).(func()); ok {
		end()
	}
}
