// Package failover lets a standby remove a dead owner from the group before its session times out.
//
// The standby holds one HTTP request open to each of its owners ([Monitor]). The response is a line
// of JSON for each member id that the owner gets, and a line without one when it stops ([Beacon]).
// When a process dies, its kernel closes the connection and refuses the next one. Only both
// together count. A broken connection alone may be a proxy's timeout, and silence may be anything.
//
// Even both are no proof: a proxy that dies looks the same. So both sides take part only under
// exactly-once, where the brokers refuse the commits of a removed member.
//
// Only the built-in server has the route, because it outlives the membership. A user's server may
// close while the App runs, and its middleware and Shutdown expect requests to end.
//
// A dead machine still costs the session timeout. A short timeout is no substitute for this
// package: it would also evict instances that only stall.
package failover

import (
	"crypto/rand"
	"encoding/json"
	"net/http"
	"sync"
)

// Path is the route of a Beacon.
const Path = "/kolk/member"

// identity is a line of the response.
type identity struct {
	Process     string `json:"process"`
	Incarnation string `json:"incarnation"` // unlike Process, it changes with a restart
	Member      string `json:"member"`      // empty in the last line of an instance that stops
}

// Beacon is the handler that tells standbys the member id of this instance. To serve it is to
// consent to being removed.
type Beacon struct {
	mu       sync.Mutex
	current  identity
	isClosed bool
	changed  chan struct{} // closed and replaced at each change
}

// NewBeacon returns a Beacon whose requests wait for the first Announce.
func NewBeacon() *Beacon {
	return &Beacon{current: identity{Incarnation: rand.Text()}, changed: make(chan struct{})}
}

// Announce sends a new member id.
func (b *Beacon) Announce(process, member string) {
	b.update(func() { b.current.Process, b.current.Member = process, member })
}

// Close withdraws the member id, and ends all requests. Call it before the server closes.
func (b *Beacon) Close() {
	b.update(func() { b.current.Member, b.isClosed = "", true })
}

func (b *Beacon) update(change func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	change()
	close(b.changed)
	b.changed = make(chan struct{})
}

// ServeHTTP implements http.Handler.
func (b *Beacon) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/x-ndjson")
	for {
		b.mu.Lock()
		current, isClosed, changed := b.current, b.isClosed, b.changed
		b.mu.Unlock()
		if current.Member != "" || isClosed {
			// A failed write also ends the context of the request.
			_ = json.NewEncoder(w).Encode(current)
			_ = http.NewResponseController(w).Flush()
		}
		if isClosed {
			return
		}
		select {
		case <-changed:
		case <-r.Context().Done():
			return
		}
	}
}
