package badgerstore

import (
	"bytes"
	"maps"
	"slices"
	"sort"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
)

// guard checks the tables of an open database. Badger's own check is not enough: Badger takes a
// block with a wrong checksum for the end of its table. A read then finds an older row or none, and
// a compaction drops the rest of the table. On other damage a compaction panics.
//
// So the tables of a compaction are checked before it begins, to keep the process alive, and again
// before its result counts. Badger calls no code of ours there but the logger. See also readTxn.
type guard struct {
	db *badger.DB
	*internals
	verdict *verdict
	options badger.Options
	ends    *endsFile
	outputs outputs
	sums    sync.Map // *tableSums by *table.Table
	// round grows with each flush of a memtable. A table that waits for its compaction is checked
	// once in a round.
	round  atomic.Int64
	checks sync.WaitGroup

	inputsMu     sync.Mutex
	inputsChecks atomic.Int64 // how many checks of the inputs of compactions have begun
}

// The beginnings of Badger's debug messages.
const (
	flushesFull  = "Flushing memtable, " // from the writer, which holds the lock of the database
	flushesLast  = "Flushing memtable"   // from Close
	hasReadInput = "Discard stats: "     // from each goroutine of a compaction, before the manifest changes
	hasCompacted = "[Compactor: %d] Compaction for level: %d DONE"
)

// guardOf returns nil if this version of Badger cannot be guarded.
func guardOf(db *badger.DB) *guard { return db.Opts().Logger.(*logger).guard.Load() }

// heard is called with the format of each debug message.
func (g *guard) heard(format string) {
	switch {
	case strings.HasPrefix(format, flushesFull):
		g.afterFlush(g.flushed)
		g.round.Add(1)
		g.checks.Go(g.beginCheck(g.unflushed() + 1)) // reads must not wait for it
	case strings.HasPrefix(format, flushesLast):
		g.afterFlush(g.flushed)
		g.round.Add(1)
		g.beginCheck(1)()
	case strings.HasPrefix(format, hasReadInput):
		g.checkInputs()
		g.awaitOutputs()
	case strings.HasPrefix(format, hasCompacted):
		g.beginCheck(0)()
	}
}

// flushed records a flush in ENDS. After an error that is no damage, the next write does so.
func (g *guard) flushed(log uint32) {
	if err := g.ends.flushed(log); err != nil {
		_ = g.verdict.note(damage(g.options.Dir, "record the ends of the logs", err))
	}
}

// of returns the checksums of a table. Call it within guarded.
func (g *guard) of(t *table.Table) *tableSums {
	sums, ok := g.sums.Load(t)
	if !ok {
		sums, _ = g.sums.LoadOrStore(t, newTableSums(t.Filename(), t.Data, t.CompressionType()))
	}
	return sums.(*tableSums)
}

// beginCheck holds back new compactions. The function that it returns checks the tables that they
// will read, and lets them go on. flushing is the number of tables on their way to the first level.
func (g *guard) beginCheck(flushing int) (finish func()) {
	levels, all := g.db.Levels(), g.pin(nil, 0)
	g.picking.Lock()
	keepApart(all[0])
	return func() {
		defer all.release()
		defer g.picking.Unlock()
		g.forgetOthers(all)
		g.check(all, "check the tables for a compaction", func() {
			for _, t := range g.due(levels, all, flushing) {
				if sums, round := g.of(t), g.round.Load(); sums.round.Swap(round) != round {
					sums.checkAll()
				}
			}
		})
	}
}

// keepApart keeps Badger from merging tables of the first level with one another, as it does while
// the next level is busy. That allocates 256 MiB whatever their size, and the database keeps them
// as long as it is written. Badger spares new tables, and reads their age with picking held.
func keepApart(tables []*table.Table) {
	for _, t := range tables {
		t.CreatedAt = time.Now().AddDate(100, 0, 0)
	}
}

// forgetOthers drops the checksums of tables that are gone.
func (g *guard) forgetOthers(all pinned) {
	live := make(map[any]bool)
	for _, t := range all.flat() {
		live[t] = true
	}
	for t := range g.sums.Range {
		if !live[t] {
			g.sums.Delete(t)
		}
	}
}

// due returns the tables that the next compactions read, by Badger's rules: all of a full first
// level, the oldest of any other full level, and those that they overlap in the level below.
func (g *guard) due(levels []badger.LevelInfo, all pinned, flushing int) (due []*table.Table) {
	isInput := func(t *table.Table) bool { _, ok := g.inputs[t.ID()]; return ok }
	for i, l := range levels {
		if l.IsBaseLevel && len(all[0])+flushing >= g.options.NumLevelZeroTables {
			due = slices.Concat(due, all[0], all[i])
		}
		if i == 0 || i == len(levels)-1 || l.Size < l.TargetSize {
			continue
		}
		oldest := slices.Clone(all[i])
		sort.Slice(oldest, func(a, b int) bool { return oldest[a].MaxVersion() < oldest[b].MaxVersion() })
		oldest = slices.DeleteFunc(oldest, isInput)
		for _, t := range oldest[:min(len(oldest), 2*g.options.NumCompactors)] {
			due = append(due, t)
			for _, below := range all[i+1] {
				if bytes.Compare(firstKey(below), lastKey(t)) <= 0 && bytes.Compare(firstKey(t), lastKey(below)) <= 0 {
					due = append(due, below)
				}
			}
		}
	}
	return slices.DeleteFunc(due, isInput)
}

func firstKey(t *table.Table) []byte { return y.ParseKey(t.Smallest()) }
func lastKey(t *table.Table) []byte  { return y.ParseKey(t.Biggest()) }

// checkInputs checks the tables that are being compacted. Goroutines that wait here share a check.
func (g *guard) checkInputs() {
	before := g.inputsChecks.Load()
	g.inputsMu.Lock()
	defer g.inputsMu.Unlock()
	if !g.inputsChecks.CompareAndSwap(before, before+1) {
		return
	}
	g.picking.RLock()
	inputs := maps.Clone(g.inputs)
	g.picking.RUnlock()
	all := g.pin(nil, 0)
	defer all.release()
	g.check(all, "check the tables of a compaction", func() {
		for _, t := range all.flat() {
			if _, ok := inputs[t.ID()]; ok {
				g.of(t).checkAll()
			}
		}
	})
}

// checkHeads checks what Badger reads of every table when it cleans the value log.
func (g *guard) checkHeads() {
	all := g.pin(nil, 0)
	defer all.release()
	g.check(all, "check the tables", func() {
		for _, t := range all.flat() {
			g.of(t).checkHead()
		}
	})
}

// check calls f, which panics on damage. Compactions cannot be stopped, so the tables of a damaged
// store are hidden from them.
func (g *guard) check(all pinned, doing string, f func()) {
	if g.verdict.get() == nil {
		err := guarded(func() error { f(); return nil })
		if err == nil {
			return
		}
		_ = g.verdict.note(damage(g.options.Dir, doing, err))
	}
	for _, t := range all.flat() {
		err := guarded(func() error { g.of(t).checkHead(); return nil })
		_ = guarded(func() error { hide(t, err != nil); return nil })
	}
}
