package badgerstore

import (
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
)

// compactor runs the compactions of a database, one at a time. It has a goroutine only meanwhile.
type compactor struct {
	oldestRead atomic.Uint64 // version; see discard
	detours    atomic.Int64  // how often scans have looked into a table of the first level
	sweeps     sweeps
	waste      waste
	isUrgent   atomic.Bool // a write waits for disk space
	stop       chan struct{}

	progress           sync.Cond // its lock guards the rest
	isRunning, isWoken bool
	failure            error // of the last compaction
}

// turns limits the compactions of the process, and so their memory.
var turns = make(chan struct{}, max(2, runtime.GOMAXPROCS(0)))

func (c *compactor) isStopped() bool {
	select {
	case <-c.stop:
		return true
	default:
		return false
	}
}

// wake begins the compactions that are due. It does not wait.
func (g *guard) wake() {
	g.progress.L.Lock()
	defer g.progress.L.Unlock()
	if g.isWoken = true; !g.isRunning && !g.isStopped() {
		g.isRunning = true
		go g.compactAll()
	}
}

func (g *guard) noteDetours(n int) {
	const every = 256
	if n > 0 && g.detours.Add(int64(n))%every < int64(n) {
		g.wakeUnlessFailed()
	}
}

func (g *guard) wakeUnlessFailed() {
	g.progress.L.Lock()
	hasFailed := g.failure != nil // then only a new table is worth another try
	if g.progress.L.Unlock(); !hasFailed {
		g.wake()
	}
}

func (g *guard) compactAll() {
	for again := true; again; {
		wasDue, err := g.compactNext()
		g.progress.L.Lock()
		if err != nil && g.failure == nil && !errors.Is(err, ErrClosed) && !errors.Is(err, ErrCorrupt) {
			g.cfg.Logger.Warn("a compaction has failed; no row is lost, and it will be tried again", "error", err)
		}
		again = err == nil && (wasDue || g.isWoken)
		g.isRunning, g.isWoken, g.failure = again, false, err
		g.progress.Broadcast()
		g.progress.L.Unlock()
	}
}

func (g *guard) compactNext() (wasDue bool, _ error) {
	g.sweeps.look()
	all := g.pin(nil, nil, nil)
	defer all.release()
	g.forgetOthers(all)
	c, err := g.choose(all)
	if err != nil {
		return false, g.verdict.note(damage(g.options.Dir, "choose a compaction", err))
	}
	if c == nil || g.verdict.get() != nil {
		return false, g.verdict.get()
	}
	select {
	case turns <- struct{}{}:
		defer func() { <-turns }()
	case <-g.stop:
		return false, ErrClosed
	}
	if c.from == 0 {
		defer g.detours.Store(0)
	}
	err = g.compact(c)
	if err != nil && !errors.Is(err, ErrCorrupt) {
		err = fmt.Errorf("compact the tables in %s: %w", g.options.Dir, writeError(err))
	}
	return true, g.verdict.note(err)
}

// awaitRoom holds a write back while the first level has too many tables. It returns the error of a
// compaction that cannot change that.
func (g *guard) awaitRoom() error {
	isFull := func() bool { return g.levels[0].count() >= g.options.NumLevelZeroTablesStall }
	if !isFull() {
		return nil
	}
	g.wake()
	g.progress.L.Lock()
	defer g.progress.L.Unlock()
	for isFull() {
		if !g.isRunning {
			return g.failure
		}
		g.progress.Wait()
	}
	return nil
}

// awaitCompactions runs the compactions that are due, until none is left or one fails.
func (g *guard) awaitCompactions() {
	g.wake()
	g.progress.L.Lock()
	defer g.progress.L.Unlock()
	for g.isRunning {
		g.progress.Wait()
	}
}

// stopCompactions breaks off the one that is under way.
func (c *compactor) stopCompactions() {
	c.progress.L.Lock()
	defer c.progress.L.Unlock()
	if !c.isStopped() {
		close(c.stop)
	}
	for c.isRunning {
		c.progress.Wait()
	}
}
