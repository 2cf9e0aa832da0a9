package global

import "slices"

// lock is for changes of the table. Each reader has locks of its own, so readers wait neither for
// each other nor for queries, which take only mu.
func (g *Table) lock() {
	g.mu.Lock()
	for _, r := range g.readers {
		r.ranging.Lock()
	}
	g.lockReaders()
}

// tryLock waits only for lookups in memory.
func (g *Table) tryLock() bool {
	if !g.mu.TryLock() {
		return false
	}
	for i, r := range g.readers {
		if !r.ranging.TryLock() {
			for _, locked := range g.readers[:i] {
				locked.ranging.Unlock()
			}
			g.mu.Unlock()
			return false
		}
	}
	g.lockReaders()
	return true
}

func (g *Table) lockReaders() {
	for _, r := range g.readers {
		r.mu.Lock()
	}
}

func (g *Table) unlock() {
	for _, r := range g.readers {
		r.mu.Unlock()
		r.ranging.Unlock()
	}
	g.mu.Unlock()
}

func (g *Table) addReader(r *reader) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.readers = append(g.readers, r)
	g.takeSnapshot()
}

func (g *Table) removeReader(r *reader) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.readers = slices.DeleteFunc(g.readers, func(x *reader) bool { return x == r })
	if len(g.readers) == 0 {
		g.releaseSnapshot()
	}
}

func (g *Table) takeSnapshot() {
	if g.disk == nil && len(g.readers) > 0 {
		g.disk = g.backend.Snapshot()
	}
}

// releaseSnapshot does not wait for reads of the snapshot. They are repeated.
func (g *Table) releaseSnapshot() {
	g.switches.Add(1)
	if g.disk != nil {
		g.disk.Release()
		g.disk = nil
	}
}
