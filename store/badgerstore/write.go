package badgerstore

import (
	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/pb"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/sst"
)

// stepRows is the number of rows between two points at which a test can make a write fail.
const stepRows = 500

var deleted = []byte{sst.Deleted} // Badger's metadata of a delete marker

// amount is what is known of a write beforehand, in bytes with Badger's overhead.
type amount struct{ size, longest, longestValue int64 }

// rowOverhead is the most that Badger and a prefix add to a row in a write request.
const rowOverhead = 40

// The amounts of deletes and of rows that come from the database.
var (
	unknownKeys = amount{longest: state.MaxKey}
	unknownRows = amount{longest: state.MaxKey + state.MaxValue, longestValue: state.MaxValue}
)

func (a amount) plus(b amount) amount {
	return amount{a.size + b.size, max(a.longest, b.longest), max(a.longestValue, b.longestValue)}
}

func amountOf(rows ...state.Row) (a amount) {
	for _, r := range rows {
		n := int64(len(r.Key)+len(r.Value)) + rowOverhead
		a = a.plus(amount{n, n, int64(len(r.Value))})
	}
	return a
}

// skipsMemtable reports whether a write goes straight into tables: if it is large, or has a row
// that is too long for the memtable. Badger would put a long value into its value log, where
// nothing frees it.
func skipsMemtable(db *badger.DB, a amount) bool {
	o := db.Opts()
	isLarge := a.size >= o.MemTableSize/2
	switch {
	case guardOf(db) == nil:
		return false
	case o.MemTableSize < roomyMemtable:
		return isLarge || a.longest >= o.ValueThreshold
	}
	return isLarge || a.longestValue >= o.ValueThreshold
}

// write calls fill with a sink, and writes the rows that the sink gets to the database, under the
// given version. It returns when all of them are written.
//
// If the process dies meanwhile, the first rows may be in the database without the others. Nothing
// in the database shows that rows are missing.
func (s *Store) write(db *badger.DB, version uint64, a amount, fill func(sink) error) error {
	inSteps := func(to sink) error {
		n := 0
		return fill(func(key, value []byte) error {
			if n++; n%stepRows == 0 {
				if err := s.cfg.fault("some rows"); err != nil {
					return err
				}
			}
			return to(key, value)
		})
	}
	return writeTo(db, func() error {
		if skipsMemtable(db, a) {
			return guardOf(db).ingest(db, version, inSteps)
		}
		return insert(db, version, inSteps)
	})
}

// insert writes rows into the memtable, one request at a time: Badger terminates the process if a
// request follows one for which it could not create a memtable.
func insert(db *badger.DB, version uint64, fill func(sink) error) error {
	loader := db.NewKVLoader(1)
	var kv pb.KV
	var rows, size int64 // of the request
	set := func(kv *pb.KV) error {
		n := int64(len(kv.Key)+len(kv.Value)) + rowOverhead
		if rows, size = rows+1, size+n; rows >= db.MaxBatchCount() || size >= db.MaxBatchSize() {
			err := loader.Finish()
			if g := guardOf(db); err == nil && g != nil {
				err = g.awaitFlushes(g.options.NumMemtables)
			}
			if err != nil {
				return err
			}
			loader, rows, size = db.NewKVLoader(1), 1, n
		}
		return loader.Set(kv)
	}
	write := func(key, value []byte) error {
		kv = pb.KV{Key: key, Value: value, Version: version}
		if value == nil {
			kv.Meta = deleted
		}
		return set(&kv)
	}
	if err := fill(write); err != nil {
		return err
	}
	return loader.Finish()
}

// writeRecord writes the record of a checkpoint, which must follow all its rows.
func (s *Store) writeRecord(number uint64, record []byte) error {
	a := amountOf(state.Row{Value: record})
	return s.write(s.db, number, a, func(to sink) error { return to(recordKey, record) })
}
