package badgerstore

import (
	"errors"
	"sync"
	"sync/atomic"

	"github.com/dgraph-io/badger/v4"

	"github.com/kolkstreams/kolk/internal/state/sst"
)

// guard reads and compacts the tables of an open database in Badger's place. Badger takes a block
// with a wrong checksum for the end of its table, and drops a table that it cannot write. Its
// compactions have whole tables in memory, and wake up 40 times a second.
type guard struct {
	*internals
	compactor
	cfg     *Config
	verdict *verdict
	options badger.Options
	ends    *endsFile
	shared  *sst.Shared
	files   sync.Map // *sst.Table by *table.Table

	failedFlush atomic.Pointer[failedFlush]
}

// failedFlush is the last error of a flush, which counts while its memtable is the oldest.
type failedFlush struct {
	log  uint32
	text string
}

// flushes begins Badger's debug message before it flushes the current memtable. Badger calls no
// other code of ours there.
const flushes = "Flushing memtable"

func newGuard(in *internals, o badger.Options, l *logger) *guard {
	g := &guard{internals: in, cfg: &l.cfg, verdict: l.verdict, options: o, ends: &l.ends, shared: l.cfg.tables}
	g.progress.L, g.stop = new(sync.Mutex), make(chan struct{})
	return g
}

// guardOf returns nil if this version of Badger cannot be guarded.
func guardOf(db *badger.DB) *guard { return db.Opts().Logger.(*logger).guard.Load() }

// flushed records a flush in ENDS. After an error that is no damage, the next write does so.
func (g *guard) flushed(log uint32) {
	if err := g.ends.flushed(log); err != nil {
		_ = g.verdict.note(damage(g.options.Dir, "record the ends of the logs", err))
	}
	if g.oldestRead.Load() > 0 { // else a compaction could drop no row
		g.wake()
	}
}

// awaitFlushes waits until at most so many memtables are full. It returns the error of a flush,
// which Badger would try for ever while writes wait.
func (g *guard) awaitFlushes(most int) error {
	for ; ; nap() {
		n, oldest := g.fullMemtables()
		if n <= most {
			return nil
		}
		if f := g.failedFlush.Load(); f != nil && f.log == oldest {
			return errors.New(f.text)
		}
	}
}
