package badgerstore

import (
	"bytes"
	"slices"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"

	"github.com/kolkstreams/kolk/internal/state/sst"
)

// pinned are tables by level: in the first one the newest first, else in the order of their keys.
// Badger does not remove their files before release.
type pinned [][]*table.Table

// pin returns the tables that may have rows with low <= key < high, and that keep accepts. Each of
// the three may be nil.
func (g *guard) pin(low, high []byte, keep func(*table.Table) bool) pinned {
	all := make(pinned, len(g.levels))
	for i := range all {
		all[i] = g.pinLevel(nil, i, low, high, keep)
	}
	return all
}

func (g *guard) pinLevel(dst []*table.Table, level int, low, high []byte, keep func(*table.Table) bool) []*table.Table {
	l := g.levels[level]
	l.RLock()
	defer l.RUnlock()
	tables := *l.tables
	if level > 0 {
		tables = fromKey(tables, low)
	}
	for _, t := range tables {
		isBeyond := high != nil && bytes.Compare(firstKey(t), high) >= 0
		if isBeyond && level > 0 {
			break
		}
		if !isBeyond && bytes.Compare(lastKey(t), low) >= 0 && (keep == nil || keep(t)) {
			t.IncrRef()
			dst = append(dst, t)
		}
	}
	if level == 0 {
		slices.Reverse(dst)
	}
	return dst
}

func firstKey(t *table.Table) []byte { return y.ParseKey(t.Smallest()) }
func lastKey(t *table.Table) []byte  { return y.ParseKey(t.Biggest()) }

func (p pinned) flat() []*table.Table { return slices.Concat(p...) }

func (p pinned) release() {
	for _, tables := range p {
		for _, t := range tables {
			unpin(t)
		}
	}
}

func unpin(t *table.Table) { _ = t.DecrRef() } // the next open removes a file that is left

// of returns the reader of a pinned table.
func (g *guard) of(t *table.Table) (*sst.Table, error) {
	known, ok := g.files.Load(t)
	if !ok {
		opened, err := sst.Open(t.Fd, t.Size(), t.CompressionType() != options.None, g.shared)
		if err != nil {
			return nil, err
		}
		if known, ok = g.files.LoadOrStore(t, opened); ok {
			opened.Close()
		}
	}
	return known.(*sst.Table), nil
}

// mayHave asks the Bloom filter of a table, if that is in memory.
func (g *guard) mayHave(t *table.Table, hash uint32) bool {
	known, ok := g.files.Load(t)
	return !ok || known.(*sst.Table).MayHave(hash)
}

// forgetOthers drops the readers of tables that are gone.
func (g *guard) forgetOthers(all pinned) {
	live := make(map[any]bool)
	for _, t := range all.flat() {
		live[t] = true
	}
	for t, file := range g.files.Range {
		if !live[t] && g.files.CompareAndDelete(t, file) {
			file.(*sst.Table).Close()
		}
	}
}

// shedIndexes lets the tables of all open databases give memory back.
func (s *Store) shedIndexes() {
	shed := func(db *badger.DB) {
		if g := guardOf(db); g != nil {
			for _, file := range g.files.Range {
				file.(*sst.Table).Shed()
			}
		}
	}
	shed(s.db)
	s.segs.mu.Lock()
	defer s.segs.mu.Unlock()
	for _, d := range s.segs.open {
		shed(d.db)
	}
}
