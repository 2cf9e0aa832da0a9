package badgerstore

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dgraph-io/badger/v4/table"
)

// tableNaps is how many naps Badger has to copy a table from memory to its file: about 30 s.
// Unlike a deadline, the count stands still while the process is stopped.
const tableNaps = 15_000

// napMillis is the length of a nap. A nap does not use the clock of testing/synctest, which stands
// still while a goroutine waits for a mutex.
const napMillis = 2

// outputs follows the tables that Badger creates. Their ids have no gaps.
type outputs struct {
	mu   sync.Mutex
	next uint64 // id of the first table that was not seen yet
	naps int64
	// Each failed flush has used up an id. It loses nothing, because Badger repeats it.
	failedFlushes atomic.Int64
	unused        map[uint64]bool // ids before next that were never seen in a level
	excused       int64           // failed flushes among them
}

// awaitOutputs holds a compaction back until all tables that were begun are in their files. If
// Badger cannot create a table, it drops the error, and ends the compaction without those rows.
// The store must count as damaged before that: a read or a kill may come at any time.
func (g *guard) awaitOutputs() {
	o := &g.outputs
	o.mu.Lock()
	defer o.mu.Unlock()
	defer g.forgetUsed() // before this compaction removes its inputs
	var missing []string
	for naps := int64(0); g.verdict.get() == nil; naps++ {
		failed := o.failedFlushes.Load()
		for ; o.next < g.nextTable.Load(); o.next++ {
			o.unused[o.next] = true
			missing = append(missing, table.NewFilename(o.next, g.options.Dir))
		}
		if missing = slices.DeleteFunc(missing, isWritten); int64(len(missing)) <= failed {
			o.failedFlushes.Add(-failed)
			o.excused += failed
			return
		}
		if naps == o.naps {
			_ = g.verdict.note(fmt.Errorf("%w: a compaction could not create the table %s; "+
				"check the free space, and the limits of open files and memory maps", ErrCorrupt, missing[0]))
		}
		nap()
	}
}

// forgetUsed is called with outputs.mu held.
func (g *guard) forgetUsed() {
	all := g.pin(nil, 0)
	defer all.release()
	for _, t := range all.flat() {
		delete(g.outputs.unused, t.ID())
	}
}

// checkOutputs finds tables that were written but have reached no level: Badger also drops a table
// whose sync fails. That shows only while no compaction or flush is under way.
func (g *guard) checkOutputs() error {
	o := &g.outputs
	if !o.mu.TryLock() {
		return nil
	}
	defer o.mu.Unlock()
	g.lock.RLock()
	flushes := g.unflushed()
	g.lock.RUnlock()
	if len(o.unused) == 0 || flushes > 0 || !g.picking.TryRLock() {
		return nil
	}
	compacts := len(g.inputs) > 0
	g.picking.RUnlock()
	if g.forgetUsed(); !compacts && int64(len(o.unused)) > o.excused+o.failedFlushes.Load() {
		return errors.New("a compaction has dropped a table that it could not sync, and reads since then may have " +
			"missed its rows; check the disk")
	}
	return nil
}

// isWritten reports whether the file of a table has its last bytes: the lengths of the index and of
// its checksum.
func isWritten(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	var last [8]byte
	if _, err = f.Seek(-int64(len(last)), io.SeekEnd); err == nil {
		_, err = f.Read(last[:])
	}
	return err == nil && last != [8]byte{}
}
