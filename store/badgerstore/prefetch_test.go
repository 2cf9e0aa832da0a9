package badgerstore

import (
	"testing"

	"github.com/kolkstreams/kolk/internal/state"
)

// The parts of the indexes that come into memory show where Prefetch and the read have looked.
func TestPrefetchLooksWhereTheReadDoes(t *testing.T) {
	s, rows := open(t, t.TempDir(), smallFiles()), numbered(0, 200, wideValue)
	defer closeStore(t, s, true)
	must(t, s.ApplySegments([]state.Batch{{Slot: modelSegment.Slot, Rows: rows}},
		[]state.SegmentBatch{{Segment: modelSegment, Rows: rows}}, nil, nil))
	s.Switch()
	p, budget := state.PrefetcherOf(s), s.cfg.tables.Budget
	for _, isSegment := range []bool{false, true} {
		for _, r := range [][2][]byte{{rows[100].Key, nil}, {rows[150].Key, rows[152].Key}} {
			begins := func(mayWait bool) bool { return p.Prefetch(modelSegment, isSegment, r[0], r[1], mayWait) }
			if begins(false) || !begins(true) || !begins(false) {
				t.Errorf("segment %t, %s: the index was not asked for first", isSegment, r)
			}
			before := budget.Reserved()
			var err error
			if isSegment {
				_, _, err = s.GetSegment(modelSegment, r[0], nil)
			} else {
				_, _, err = s.Get(modelSegment.Slot, r[0], nil)
			}
			if must(t, err); budget.Reserved() != before {
				t.Errorf("segment %t, %s: the read has needed another part of the index", isSegment, r)
			}
		}
	}
}
