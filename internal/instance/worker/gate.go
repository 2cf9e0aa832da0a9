package worker

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// gate lets other goroutines look into the stores of a worker. The stores belong to the worker's
// goroutine, which takes no lock for a record. So a look waits until the goroutine is between two
// records, and the goroutine runs the look itself. While the goroutine waits for records or for a
// broker, the gate is open: who comes runs a look at once.
type gate struct {
	asked atomic.Bool // there are looks to run

	mu       sync.Mutex // held while a look runs
	looks    []*look
	isOpen   bool
	isInHook bool // the goroutine waits for a hook; changes only while the gate is closed
}

// longestLook is how long a look waits for the goroutine.
const longestLook = 10 * time.Second

// errStuck is the error of a look for which the goroutine had no time. Without it, a processor that
// reads its own worker's stores through the App would wait for itself for ever.
var errStuck = fmt.Errorf("the worker has been busy for %v; "+
	"if a processor reads its own stores, it must open them with Context.Store, and not with App.Store", longestLook)

type look struct {
	run  func()
	done chan struct{} // closed when run has returned
}

// look calls f while the worker does not use its stores. f must be short. If look returns an error,
// it has not called f.
func (g *gate) look(ctx context.Context, f func()) error {
	g.mu.Lock()
	if g.isOpen {
		defer g.mu.Unlock()
		f()
		return nil
	}
	l := &look{run: f, done: make(chan struct{})}
	g.looks = append(g.looks, l)
	g.asked.Store(true)
	g.mu.Unlock()
	late := time.NewTimer(longestLook)
	defer late.Stop()
	var err error
	select {
	case <-l.done:
		return nil
	case <-ctx.Done():
		err = context.Cause(ctx)
	case <-late.C:
		err = errStuck
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if i := slices.Index(g.looks, l); i >= 0 {
		g.looks = slices.Delete(g.looks, i, i+1)
		return err
	}
	return nil
}

// soon is look without the wait.
func (g *gate) soon(f func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.isOpen {
		f()
		return
	}
	g.looks = append(g.looks, &look{run: f, done: make(chan struct{})})
	g.asked.Store(true)
}

// serve runs the looks that wait. Only the worker's goroutine calls serve, open and close.
func (g *gate) serve() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.runAll()
}

func (g *gate) runAll() {
	g.asked.Store(false)
	for _, l := range g.looks {
		l.run()
		close(l.done)
	}
	clear(g.looks)
	g.looks = g.looks[:0]
}

// open is called before the goroutine waits. It must not use its stores until it has called close.
func (g *gate) open() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.isOpen = true
	g.runAll()
}

func (g *gate) close() { g.use() }

// use closes the gate for a while, in which the goroutine uses its stores. Then it calls end, which
// leaves the gate as it was before use.
func (g *gate) use() (end func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	wasOpen := g.isOpen
	g.isOpen = false
	return func() {
		if wasOpen {
			g.open()
		}
	}
}
