package badgerstore

import (
	"errors"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/pb"
)

// stepRows is the number of rows between two points at which a test can make a write fail.
const stepRows = 500

var deleted = []byte{1} // Badger's metadata of a delete marker

// load calls fill with a sink, and writes the rows that the sink gets to the database, under the
// given version. It returns when all of them are written. lingers reports which deletes must be
// stored as gone rows, see Store.lingers; nil means none.
//
// Badger writes the rows in order. If the process dies meanwhile, the first rows are in the
// database and the others are not. Nothing in the database shows that rows are missing.
func load(
	db *badger.DB, version uint64,
	fault func(string) error, lingers func(key []byte) bool, fill func(sink) error,
) error {
	loader := db.NewKVLoader(16)
	var kv pb.KV
	n := 0
	write := func(key, value []byte) error {
		if n++; n%stepRows == 0 {
			if err := fault("some rows"); err != nil {
				return err
			}
		}
		kv = pb.KV{Key: key, Value: value, Version: version}
		if value == nil && lingers != nil && lingers(key) {
			if err := loader.Set(&pb.KV{Key: goneKey(key), Version: version}); err != nil {
				return err
			}
			kv.UserMeta = gone
		} else if value == nil {
			kv.Meta = deleted
		}
		return loader.Set(&kv)
	}
	// Call Finish after an error too: it waits until Badger no longer uses the rows.
	return writeTo(db, func() error { return errors.Join(fill(write), loader.Finish()) })
}
