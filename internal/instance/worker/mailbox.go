package worker

import (
	"context"
	"sync"
	"sync/atomic"
)

// mailbox passes functions to the goroutine of a worker. This is the only way in which other
// goroutines change what the worker owns.
type mailbox struct {
	interrupt atomic.Bool   // something other than records needs attention
	done      chan struct{} // closed when the goroutine has ended

	mu         sync.Mutex
	functions  []func()
	cancelPoll context.CancelFunc // ends the poll that waits; nil if none does
	isAwake    bool               // the worker was woken since it last took functions
	hasEnded   bool
}

// post hands f to the goroutine. It returns false if the goroutine has ended.
func (m *mailbox) post(f func()) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.hasEnded {
		return false
	}
	m.functions = append(m.functions, f)
	m.wakeLocked()
	return true
}

// do is post that waits for the end of f. It gives up when ctx ends, because user code that hangs
// in one worker must not stop others.
func (m *mailbox) do(ctx context.Context, f func()) {
	ran := make(chan struct{})
	if !m.post(func() { defer close(ran); f() }) {
		return
	}
	select {
	case <-ran:
	case <-m.done:
	case <-ctx.Done():
	}
}

// wake makes the goroutine look for something to do.
func (m *mailbox) wake() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.wakeLocked()
}

func (m *mailbox) wakeLocked() {
	m.isAwake = true
	m.interrupt.Store(true)
	if m.cancelPoll != nil {
		m.cancelPoll()
	}
}

// interruptOnlyIfAwake withdraws an interrupt, unless the worker was woken since take.
func (m *mailbox) interruptOnlyIfAwake() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.interrupt.Store(m.isAwake)
}

// take returns the functions that were posted.
func (m *mailbox) take() []func() {
	m.mu.Lock()
	defer m.mu.Unlock()
	f := m.functions
	m.functions, m.isAwake = nil, false
	return f
}

// takeLast is take for a goroutine that is about to end. Afterwards, post refuses.
func (m *mailbox) takeLast() []func() {
	m.mu.Lock()
	m.hasEnded = true
	m.mu.Unlock()
	return m.take()
}

// setPoll says how to end the poll that begins now, or, with nil, that the poll has ended. If the
// worker was woken since take, the poll ends at once.
func (m *mailbox) setPoll(cancel context.CancelFunc) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.cancelPoll = cancel
	if m.isAwake && cancel != nil {
		cancel()
	}
}

// close is called at the end of the goroutine.
func (m *mailbox) close() {
	m.mu.Lock()
	m.hasEnded = true
	m.mu.Unlock()
	close(m.done)
}
