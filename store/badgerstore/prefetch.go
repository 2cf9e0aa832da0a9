package badgerstore

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/state"
)

type prefetchHook = state.PrefetchHook

// prefetcher implements state.Prefetcher.
type prefetcher struct {
	s        *Store
	from, to []byte
}

func (p *prefetcher) Waits() int64 { return p.s.cfg.tables.Waits.Load() }

func (p *prefetcher) Prefetch(seg state.Segment, isSegment bool, key, to []byte, mayWait bool) bool {
	prefix := slotPrefix(p.from[:0], seg.Slot)
	if isSegment {
		prefix = segmentPrefix(prefix[:0], seg)
	}
	if p.from = append(prefix, key...); to != nil {
		p.to = append(append(p.to[:0], prefix...), to...)
		to = p.to
	}
	v, isBegun := p.s.reader(), true
	if !isSegment {
		return v.txn == nil || v.txn.advise(p.from, to, mayWait)
	}
	_ = v.inSegment(seg, func(txn *readTxn) error { // the read has the error
		isBegun = txn.advise(p.from, to, mayWait)
		return nil
	})
	return isBegun
}

// adviseRows begins the reads of those rows whose stored size is not known.
func adviseRows(txn *readTxn, prefix []byte, rows []state.Row) {
	var again [][]byte
	for _, r := range rows {
		if key := slices.Concat(prefix, r.Key); !r.Known && !txn.advise(key, nil, false) {
			again = append(again, key)
		}
	}
	for _, key := range again {
		txn.advise(key, nil, true)
	}
}
