package rebalance

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// heartbeat tells whether the group can still count this process as a member.
//
// A process may be suspended, or cut off from its broker, for longer than the session timeout. Then
// the group evicts the process, and the process learns this from its next heartbeat at the
// earliest. Until then the broker refuses its commits. But at-least-once, its changelog records are
// already written, over those of the new owner. So the process first looks at the age of its last
// heartbeat.
//
// The first answer after such a gap proves nothing, because it may be the eviction. The second one
// does, because the client sends no heartbeat after an eviction. With a session timeout of 6 s:
//
//	0 s   heartbeat answered     holds
//	7 s   no heartbeat since     does not hold
//	8 s   heartbeat answered     does not hold: the answer may be the eviction
//	9 s   heartbeat answered     holds
//
// If the process is suspended between this check and the broker's acknowledgement, nobody notices.
// Only transactions protect from this.
type heartbeat struct {
	session time.Duration
	resumed func() // called when the membership holds again, after holds has returned false

	mu        sync.Mutex
	sent      time.Time // when the last answered heartbeat was sent
	joining   int       // number of requests to join at the broker, which evicts no member that waits
	inDoubt   bool      // there was a gap before the last request
	wasDenied bool      // holds has returned false since the membership held
}

// holds reports whether the membership can be relied on.
func (h *heartbeat) holds() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	ok := !h.inDoubt && (h.joining > 0 || elapsed(h.sent, time.Now()) < h.session)
	if !ok {
		h.wasDenied = true
	}
	return ok
}

// isJoining reports whether a request to join waits at the broker.
func (h *heartbeat) isJoining() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.joining > 0
}

// elapsed returns the time between two moments by the monotonic or the wall clock, whichever is
// longer. The monotonic clock may stop while the machine is suspended. If somebody puts the wall
// clock forward, the membership does not hold until the second heartbeat.
func elapsed(from, to time.Time) time.Duration {
	return max(to.Sub(from), to.Round(0).Sub(from.Round(0)))
}

// renew is called when the group has sent an assignment.
func (h *heartbeat) renew() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.sent, h.inDoubt, h.wasDenied = time.Now(), false, false
}

// OnBrokerWrite implements kgo.HookBrokerWrite.
func (h *heartbeat) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	if !isJoin(key) {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.joining++ // until OnBrokerE2E, which the client calls after every write, even a failed one
	h.inDoubt = h.inDoubt || err == nil && elapsed(h.sent, time.Now()) >= h.session
}

func isJoin(key int16) bool {
	return key == int16(kmsg.JoinGroup) || key == int16(kmsg.SyncGroup)
}

// OnBrokerE2E implements kgo.HookBrokerE2E.
func (h *heartbeat) OnBrokerE2E(_ kgo.BrokerMetadata, key int16, e kgo.BrokerE2E) {
	switch {
	case isJoin(key):
		h.mu.Lock()
		defer h.mu.Unlock()
		h.joining--
		if e.Err() == nil {
			h.sent = time.Now()
		}
	case key == int16(kmsg.Heartbeat) && e.Err() == nil:
		if h.answered(time.Now().Add(-e.DurationE2E())) {
			h.resumed()
		}
	}
}

// answered is called when the broker has answered a heartbeat. It reports whether the membership
// holds again, after holds has returned false.
func (h *heartbeat) answered(sent time.Time) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.inDoubt = elapsed(h.sent, sent) >= h.session
	if sent.After(h.sent) {
		h.sent = sent
	}
	if h.inDoubt || !h.wasDenied {
		return false
	}
	h.wasDenied = false
	return true
}
