package sqlsink

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/notice"
)

// conflict is the end of a transaction because of another one.
type conflict struct {
	error
	isDeadlock bool
}

func (c conflict) Unwrap() error { return c.error }

// conflicts says for how long the transactions of a process take turns. The time doubles while
// conflicts come back at once, because PostgreSQL needs a second to find each deadlock. Rare ones
// cost less than taking turns does.
type conflicts struct {
	mu    sync.Mutex
	until time.Time
	span  time.Duration
	last  error

	hasDeadlocked, isLockFutile bool // in this span
}

const minAlone, maxAlone = 30 * time.Second, 10 * time.Minute

func (c *conflicts) areRecent() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Now().Before(c.until)
}

// needLock reports whether a transaction must lock the offsets of all partitions. That prevents
// only deadlocks.
func (c *conflicts) needLock() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Now().Before(c.until) && c.hasDeadlocked && !c.isLockFutile
}

// giveUpLock is for a lock that has had a serialization failure. Above READ COMMITTED, it has one
// whenever it has waited for another instance.
func (c *conflicts) giveUpLock() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.isLockFutile = true
}

// add counts a conflict, and reports whether it is the first for some time.
func (c *conflicts) add(e conflict) (isFirst bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last = e
	switch since := time.Since(c.until); {
	case since < 0:
		c.hasDeadlocked = c.hasDeadlocked || e.isDeadlock
		return false
	case since > minAlone:
		c.span, isFirst = minAlone, true
	default:
		c.span = min(2*c.span, maxAlone)
	}
	c.until, c.hasDeadlocked, c.isLockFutile = time.Now().Add(c.span), e.isDeadlock, false
	return isFirst
}

// problem is empty unless conflicts have come back. It outlasts the span for as long as another one
// would double it.
func (c *conflicts) problem() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.span <= minAlone || time.Since(c.until) > minAlone {
		return ""
	}
	return fmt.Sprintf("the sink goes on, but conflicts keep coming back, so it writes one transaction at a time for %v; "+
		"the last was: %v", c.span, c.last)
}

func (m *member) reportConflicts(context.Context, *kgo.Client) {
	m.warn(concern{ofGroup, "conflicts"}, notice.Sink, m.conflicts.problem(), "if the sink falls behind, look in the "+
		"database's log for who writes the same rows; partitions do not if the topic's key is that of the table")
}
