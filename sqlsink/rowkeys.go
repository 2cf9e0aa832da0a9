package sqlsink

import (
	"fmt"
	"hash/maphash"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/notice"
)

// Upsert infers what identifies a row, and these notices say where that may be wrong. UpsertWith
// gets none of them, because its caller has decided.

const keyRemedy = "use sqlsink.UpsertWith, which identifies rows by the record's key; " +
	"set KeyFromValue if the value's field is meant"

// reportTombstones reports at the start what may otherwise show months later.
func (m *member) reportTombstones() {
	const stops = ", so a tombstone would stop its partition"
	c, u := concern{ofGroup, "tombstones"}, m.upsert
	switch {
	case u == nil || !u.isInferred:
	case u.keyOfValue != "":
		m.warn(c, notice.SinkTable, fmt.Sprintf("key column %q comes from the value", u.keyOfValue)+stops, keyRemedy)
	case u.missingBound != "":
		m.warn(c, notice.SinkTable, "the keys may be sessions, and the key columns lack "+u.missingBound+stops,
			u.boundRemedy())
	}
}

// reportMerge takes a record with the arguments of its statement.
func (p *partition) reportMerge(r *kgo.Record, args []any) {
	u := p.upsert
	if !u.isInferred || u.keyOfValue == "" || r.Key == nil {
		return
	}
	earlier, isFirstMerge := p.recent.add(args[:len(u.keys)], r)
	if isFirstMerge {
		p.warn(concern{p.index, "merged keys"}, notice.SinkTable, fmt.Sprintf("the records at offsets %d and %d of %s/%d "+
			"have different keys but share a row, because key column %q comes from the value",
			earlier, r.Offset, p.topic, p.index, u.keyOfValue), keyRemedy)
	}
}

// recentRows remembers which keys have written some recent rows.
type recentRows struct {
	hash      maphash.Hash
	slots     [256]rowWriter // by hash of the row
	hasMerged bool
}

type rowWriter struct {
	row, key uint64 // hashes
	offset   int64
}

// add notes a record with its key columns. The first time that a row gets a second key, it returns
// the offset of the earlier record.
func (s *recentRows) add(row []any, r *kgo.Record) (earlier int64, isFirstMerge bool) {
	if s.hasMerged {
		return 0, false
	}
	rowHash := hashRow(&s.hash, row)
	now := rowWriter{rowHash, maphash.Bytes(s.hash.Seed(), r.Key), r.Offset}
	slot := &s.slots[now.row%uint64(len(s.slots))]
	last := *slot
	*slot = now
	s.hasMerged = last.row == now.row && last.key != now.key
	return last.offset, s.hasMerged
}

// hashRow takes the arguments of the key columns. Two hashes may still mean one row.
func hashRow(h *maphash.Hash, row []any) uint64 {
	h.Reset()
	for _, cell := range row {
		fmt.Fprintf(h, "%v\x00", cell)
	}
	return h.Sum64()
}
