package badgerstore

import (
	"bytes"
	"cmp"
	"errors"
	"os"
	"slices"

	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/ristretto/v2/z"
)

// compact runs a compaction. It counts once the manifest has it. If the process dies before, or
// before the inputs are removed, Badger removes the files that the manifest lacks.
func (g *guard) compact(c *compaction) error {
	w := newTableWriter(g.options, g.cfg.tableSize(sizeOf(c.all.flat())), g.nextTable,
		func(size int64) error { return cmp.Or(g.cfg.compacting("table"), g.roomForTable(size)) })
	if err := g.copyRows(c, w); err != nil {
		w.cancel()
		return err
	}
	outputs, err := g.install(w, c.to, c.inputs.flat(), g.cfg.compacting)
	if err != nil {
		return err
	}
	// In this order, a read that goes down the levels misses no row.
	g.levels[c.to].replace(c.inputs[c.to], outputs)
	_ = g.cfg.compacting("between the levels")
	g.levels[c.from].replace(c.inputs[c.from], nil)
	c.inputs.release()
	for _, t := range outputs { // while the page cache has their indexes; also for nextCleaning
		if _, err := g.of(t); err != nil {
			return damage(g.options.Dir, "read the index of a new table", err)
		}
	}
	return nil
}

// install finishes and opens the tables of a writer, and notes them in the manifest in place of
// others. After an error they are removed.
func (g *guard) install(w *tableWriter, level int, old []*table.Table, fault func(string) error) (
	tables []*table.Table, err error) {
	if err = w.finish(); err == nil {
		tables, err = g.openTables(w.ids)
	}
	if err = cmp.Or(err, fault("manifest")); err == nil {
		g.ends.mu.Lock() // ENDS must not note a part that is taken back
		err = g.manifest.change(w.creations(level), old)
		g.ends.mu.Unlock()
	}
	if err != nil {
		pinned{tables}.release()
		w.cancel()
		return nil, err
	}
	return tables, nil
}

// copyRows writes the rows that a read may still need.
func (g *guard) copyRows(c *compaction, w *tableWriter) error {
	for _, t := range c.inputs.flat() {
		t.IncrRef()
	}
	m, oldestRead := merger{sources: g.appendSources(nil, c.inputs, new(keyRange))}, g.oldestRead.Load()
	defer m.close()
	w.limitFrom = c.limitFrom
	var key []byte
	var before uint64 // version of the key's last row
	err := m.begin()
	for ; err == nil && m.row() != nil; err = m.advance() {
		r := m.row()
		isFirst := !bytes.Equal(r.Key, key)
		switch {
		case g.isStopped():
			return ErrClosed
		case !isFirst && (before <= oldestRead || before == r.Version):
			// Every read sees the row before.
		case isRow(r.ValueStruct) || r.Version > oldestRead || c.mayBeBelow(r.Key):
			if err := w.add(r, isFirst); err != nil {
				return err
			}
		}
		key, before = append(key[:0], r.Key...), r.Version
	}
	if err != nil {
		return damage(g.options.Dir, "read the tables of a compaction", err)
	}
	return nil
}

// openTables opens new tables for Badger. It returns the open ones with an error too.
func (g *guard) openTables(ids []uint64) (all []*table.Table, err error) {
	o := table.Options{BlockSize: g.options.BlockSize, Compression: g.options.Compression,
		ChkMode: g.options.ChecksumVerificationMode}
	for _, id := range ids {
		f, err := os.OpenFile(table.NewFilename(id, g.options.Dir), os.O_RDWR, 0)
		if err != nil {
			return all, err
		}
		mapped, err := z.OpenMmapFileUsing(f, 0, true)
		if err != nil {
			return all, errors.Join(err, f.Close())
		}
		var t *table.Table
		if err := guarded(func() (err error) { t, err = table.OpenTable(mapped, o); return err }); err != nil {
			return all, errors.Join(err, mapped.Close(-1))
		}
		all = append(all, t)
	}
	return all, nil
}

func (l level) count() int {
	l.RLock()
	defer l.RUnlock()
	return len(*l.tables)
}

// append adds the newest tables to the first level.
func (l level) append(added []*table.Table) {
	l.Lock()
	defer l.Unlock()
	*l.tables = append(*l.tables, added...)
}

// replace changes the tables of a level. The first level, which is not sorted, gets no new ones.
func (l level) replace(old, added []*table.Table) {
	l.Lock()
	defer l.Unlock()
	*l.tables = slices.DeleteFunc(slices.Concat(*l.tables, added), func(t *table.Table) bool {
		return slices.Contains(old, t)
	})
	if len(added) > 0 {
		slices.SortFunc(*l.tables, byFirstKey)
	}
}
