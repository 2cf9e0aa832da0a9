package badgerstore

import (
	"bytes"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/y"

	"github.com/kolkstreams/kolk/internal/state/sst"
)

// ingest writes rows as tables of the first level. That spares them the write-ahead log, the
// memtable and its flush. Each row that is out of order begins another table.
func (g *guard) ingest(db *badger.DB, version uint64, fill func(sink) error) error {
	if err := g.flushRows(db); err != nil {
		return err
	}
	w := newTableWriter(g.options, largestTable, g.nextTable, func(int64) error { return g.cfg.fault("table") })
	row := sst.Row{ValueStruct: y.ValueStruct{Version: version}}
	err := fill(func(key, value []byte) error {
		if bytes.Compare(key, row.Key) <= 0 {
			if err := w.endTable(); err != nil {
				return err
			}
		}
		if row.Key, row.Value, row.Meta = key, value, 0; value == nil {
			row.Meta = sst.Deleted
		}
		return w.add(&row, true)
	})
	if err != nil || len(w.ids) == 0 {
		w.cancel()
		return err
	}
	tables, err := g.install(w, 0, nil, g.cfg.fault)
	if err == nil {
		g.levels[0].append(tables)
		g.wake()
	}
	return err
}

// flushRows waits until no memtable or log has a row of a store. A compaction drops a delete if no
// later level has its key, so an older row must not stay above it. The record is never deleted.
func (g *guard) flushRows(db *badger.DB) error {
	if g.hasRowsInMemtable() {
		return g.flushMemtable(db)
	}
	return g.finishFlushes()
}

// flushMemtable writes the current memtable as a table, and waits for that.
func (g *guard) flushMemtable(db *badger.DB) error {
	g.endMemtable()
	if err := insert(db, 1, func(to sink) error { return to(unusedKey, nil) }); err != nil {
		return err
	}
	return g.finishFlushes()
}

// finishFlushes waits until the full memtables are in tables, and removes their logs.
func (g *guard) finishFlushes() error {
	if err := g.awaitFlushes(0); err != nil {
		return err
	}
	logs := g.logs() // the newest first
	g.flushed(logs[len(logs)-1].File - 1)
	return nil
}

func (g *guard) hasRowsInMemtable() (hasRows bool) {
	for i, list := range g.memtables(nil) {
		if i == 0 {
			last := list.NewIterator()
			last.SeekToLast()
			hasRows = last.Valid() && bytes.Compare(y.ParseKey(last.Key()), unusedKey) > 0
			_ = last.Close() // it cannot fail
		}
		list.DecrRef()
	}
	return hasRows
}
