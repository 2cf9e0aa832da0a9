package badgerstore

import (
	"bytes"

	"github.com/dgraph-io/badger/v4/y"

	"github.com/kolkstreams/kolk/internal/state/sst"
)

// gone is the user metadata of a row that stands for a delete. Releases up to 0.4.0 wrote such rows
// for keys with a value in the value log, and listed them under gonePrefix. Badger's cleaning of
// that log puts old rows above newer ones, so they would have outlived an ordinary delete.
const gone = 1

func isGone(v y.ValueStruct) bool { return v.UserMeta == gone }

// deleteGoneRows replaces the gone rows and their list by ordinary deletes, which reads do not
// notice. These go into the newest table, so they meet every old row on their way down.
func (s *Store) deleteGoneRows() error {
	now, isListed := readAt(s.db, s.rec.number), false
	err := scanRows(now, gonePrefix, nil, nil, false, func([]byte, *sst.Row) bool {
		isListed = true
		return false
	})
	if err != nil {
		return damage(s.dir, "look for deletes", err)
	}
	if !isListed || now.g == nil {
		return nil
	}
	return s.write(s.db, s.rec.number, unknownRows, func(to sink) error {
		return now.eachRow(func(r *sst.Row) error {
			if isGone(r.ValueStruct) || bytes.HasPrefix(r.Key, gonePrefix) {
				return to(bytes.Clone(r.Key), nil)
			}
			return nil
		})
	})
}
