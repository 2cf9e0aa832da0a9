package badgerstore

import (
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
}

// awaitOutputs holds a compaction back until all tables that were begun are in their files. If
// Badger cannot create a table, it drops the error, and ends the compaction without those rows.
// The store must count as damaged before that: a read or a kill may come at any time.
func (g *guard) awaitOutputs() {
	o := &g.outputs
	o.mu.Lock()
	defer o.mu.Unlock()
	var missing []string
	for naps := int64(0); g.verdict.get() == nil; naps++ {
		failed := o.failedFlushes.Load()
		for ; o.next < g.nextTable.Load(); o.next++ {
			missing = append(missing, table.NewFilename(o.next, g.options.Dir))
		}
		if missing = slices.DeleteFunc(missing, isWritten); int64(len(missing)) <= failed {
			o.failedFlushes.Add(-failed)
			return
		}
		if naps == o.naps {
			_ = g.verdict.note(fmt.Errorf("%w: a compaction could not create the table %s; "+
				"check the free space, and the limits of open files and memory maps", ErrCorrupt, missing[0]))
		}
		nap()
	}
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
