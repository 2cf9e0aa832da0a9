// Package calls runs a user's function in the background: some calls at a time, each with a timeout
// and retries. It goes on while its task commits or waits for a broker.
//
// The function may ignore its context. The attempt then fails shortly after its timeout, but its
// goroutine counts against the limit until it returns. So neither the service nor the process ever
// has more calls of a pool than the limit.
package calls

import (
	"container/list"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/current"
)

// Limits bounds the calls of a pool.
type Limits struct {
	AtOnce  int
	Timeout time.Duration // of one attempt
	Retries int           // further attempts after an error that is neither an outage nor a panic
}

const (
	firstPause, longestPause = 100 * time.Millisecond, 10 * time.Second // between two attempts
	// grace is how long after its timeout a function may take to say why it has failed. If the
	// timeout is shorter, it replaces grace.
	grace = time.Second
	// reportedFor is how long Trouble names a call that Await has left in the background.
	reportedFor = 10 * time.Minute
)

// Call is the work for one record.
type Call struct {
	Do    func(context.Context) (any, error)
	Owner any
	// For Await. IsConsumed says that the caller may change Result, which then serves only once.
	Name       Name
	IsConsumed bool
	// Result and Err may be read once Take has returned the call.
	Result  any
	Err     error
	WasKept bool // the result has cost an abort

	ctx      context.Context
	failures int
	pause    time.Duration
	isOutage bool          // the last attempt has reported one
	awaited  chan struct{} // closed at the end of a call of Await; nil if nobody waits
}

// Pool runs calls. One goroutine calls its methods.
type Pool struct {
	limits   Limits
	parent   context.Context
	wake     func()
	hasEnded atomic.Bool
	replay

	mu      sync.Mutex
	ctx     context.Context // of all calls since the last Cancel; nil before the first
	cancel  context.CancelFunc
	queue   list.List // calls that wait for a goroutine
	ended   []*Call
	running int // goroutines
	hung    int // of these: past their timeout
	outages int // calls that wait for the end of one
	outage  error

	overtaken   int       // calls that Await has left in the background
	overtakenAt time.Time // the last of them
}

// New returns a pool whose calls end with ctx. Any goroutine calls wake when Take has something.
func New(ctx context.Context, limits Limits, wake func()) *Pool {
	return &Pool{limits: limits, parent: ctx, wake: wake}
}

// Start begins a call, or lets it wait for its turn.
func (p *Pool) Start(c *Call) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ctx == nil {
		p.ctx, p.cancel = context.WithCancel(p.parent)
	}
	if c.ctx == nil { // else it outlives Cancel
		c.ctx = p.ctx
	}
	p.queue.PushBack(c)
	p.spawn()
}

// Run makes a call and waits for its end. Attempts follow without a pause, and an outage is retried
// only as often as other errors.
func (p *Pool) Run(c *Call) {
	for c.ctx = p.parent; ; {
		ended := make(chan struct{})
		go p.attempt(c, func(result any, err error) {
			c.Result, c.Err = result, err
			close(ended)
		})
		if <-ended; !p.countFailure(c) {
			return
		}
	}
}

// HasEnded reports whether Take would return a call.
func (p *Pool) HasEnded() bool { return p.hasEnded.Load() }

// Take returns the calls that have succeeded or have failed for good since the last Take.
func (p *Pool) Take() (ended []*Call) {
	p.mu.Lock()
	defer p.mu.Unlock()
	ended, p.ended = p.ended, nil
	p.hasEnded.Store(false)
	return ended
}

// Cancel ends the contexts of all calls and forgets them, except for those of Await. It does not
// wait. The pool can be used again.
func (p *Pool) Cancel() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ctx != nil {
		p.cancel()
	}
	p.ctx, p.ended, p.outages = nil, nil, 0
	for e := p.queue.Front(); e != nil; {
		next := e.Next()
		if e.Value != p.kept {
			p.queue.Remove(e)
		}
		e = next
	}
	p.abort()
	p.hasEnded.Store(false)
}

// IsStuck reports whether calls wait for the end of an outage, or hung ones take all the room.
func (p *Pool) IsStuck() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.outages > 0 || p.hung >= p.limits.AtOnce
}

// Trouble says why calls do not end. problem is empty if nothing is wrong.
func (p *Pool) Trouble() (problem, remedy string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.hung > 0:
		return fmt.Sprintf("%d calls have not returned after their timeout of %v, and count against the limit of %d",
				p.hung, p.limits.Timeout, p.limits.AtOnce),
			"let the function return when its context ends; a restart of the process ends these calls, and loses nothing"
	case p.outages > 0:
		return fmt.Sprintf("%d records wait for the end of an outage: %v", p.outages, p.outage),
			"check the service; kolk keeps trying, and nothing is lost"
	case p.overtaken > 0 && time.Since(p.overtakenAt) < reportedFor:
		return fmt.Sprintf("%d calls took too long to block, so the rest of their input records reached state before "+
				"their results", p.overtaken),
			"lower Calls.Timeout or Calls.Retries; exactly-once, raise Config.TransactionTimeout, or give the look-up " +
				"the same key and value each time that a record is processed; no result is lost"
	}
	return "", ""
}

// spawn starts a goroutine for the queue, if the limit allows. The caller holds the lock.
func (p *Pool) spawn() {
	if p.running < p.limits.AtOnce && p.queue.Len() > 0 {
		p.running++
		go p.work(p.queue.Remove(p.queue.Front()).(*Call))
	}
}

func (p *Pool) work(c *Call) {
	defer func() { // also after runtime.Goexit
		p.mu.Lock()
		defer p.mu.Unlock()
		p.running--
		p.spawn()
	}()
	for ; c != nil; c = p.next() {
		if own := c; c.ctx.Err() == nil {
			p.attempt(c, func(result any, err error) { p.settle(own, result, err) })
		}
	}
}

func (p *Pool) next() *Call {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.queue.Len() == 0 {
		return nil
	}
	return p.queue.Remove(p.queue.Front()).(*Call)
}

// attempt calls the function once, and end once: when the function returns or is overdue.
func (p *Pool) attempt(c *Call, end func(any, error)) {
	timeout := p.limits.Timeout
	ctx, cancel := context.WithTimeout(c.ctx, timeout)
	overdue := time.AfterFunc(max(timeout, timeout+min(timeout, grace)), func() { // the sum may overflow
		p.addHung(1)
		end(nil, fmt.Errorf("the function has not returned within %v: %w", timeout, context.DeadlineExceeded))
	})
	var result any
	var err error = &current.PanicError{Value: "the function has called runtime.Goexit"}
	defer func() {
		if value := recover(); value != nil {
			err = &current.PanicError{Value: value, Stack: debug.Stack()}
		}
		if cancel(); overdue.Stop() {
			end(result, err)
		} else {
			p.addHung(-1)
		}
	}()
	result, err = c.Do(ctx)
}

func (p *Pool) addHung(n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.hung += n
}

// countFailure looks at c.Err, and reports whether there is another attempt.
func (p *Pool) countFailure(c *Call) (again bool) {
	if _, isPanic := errors.AsType[*current.PanicError](c.Err); isPanic || c.Err == nil {
		return false
	}
	if c.failures++; c.failures <= p.limits.Retries {
		return true
	}
	if c.failures > 1 {
		c.Err = fmt.Errorf("the last of %d attempts: %w", c.failures, c.Err)
	}
	return false
}

// settle ends a call after an attempt, or lets it wait for the next one.
func (p *Pool) settle(c *Call, result any, err error) {
	isOutage := current.IsOutage(err)
	p.mu.Lock()
	defer p.mu.Unlock()
	if c.ctx.Err() != nil {
		return // an error says nothing about the record, and whoever has it next calls again
	}
	if c.isOutage {
		p.outages--
	}
	c.Result, c.Err, c.isOutage = result, err, isOutage
	switch hasEnded := !isOutage && !p.countFailure(c); {
	case c.awaited != nil && (isOutage || hasEnded):
		close(c.awaited)
		if c.awaited = nil; c.WasKept {
			p.wake()
		}
		return
	case isOutage:
		p.outages, p.outage = p.outages+1, err
	case hasEnded:
		if p.ended = append(p.ended, c); !p.hasEnded.Swap(true) {
			p.wake()
		}
		return
	}
	c.pause = min(max(2*c.pause, firstPause), longestPause)
	time.AfterFunc(c.pause, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if c.ctx.Err() == nil {
			p.queue.PushFront(c) // later records may wait for this one
			p.spawn()
		}
	})
}
