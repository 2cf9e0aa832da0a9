package backfill

import (
	"context"
	"hash/maphash"
	"maps"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
)

// A join of streams and an InOrder upstream hold records that an earlier build may have computed.
// Their stores cannot be replaced, so a wrong record there would spoil the repair when it is sent.

// holdsRecords reports whether a store is of such an operator.
func (s *store) holdsRecords() bool {
	return s.Layout.IsAppended || slices.ContainsFunc(s.nodes, func(n *graph.Node) bool { return n.Sorts() })
}

// heldRecords compares the records in such a store. Their rows have running numbers, which differ
// between the sides. So it adds up hashes of the rest, and subtracts those of the other side.
type heldRecords struct {
	*store
	values *text.Codec // nil if the rows are compared as bytes
	step   int64
	sums   map[int64]uint64 // by step of event time
}

// timeSteps bounds heldRecords.sums.
const timeSteps = 4096

var heldSeed = maphash.MakeSeed()

// add takes a row of one side.
func (h *heldRecords) add(r row, sign uint64) {
	if r.Value == nil || h.IsAuxiliary(r.Key) {
		return
	}
	key, at, _, _ := h.Split(r.Key)
	if h.Layout.Margins != nil {
		_, tail := h.Layout.Margins(r.Key)
		key = r.Key[:len(r.Key)-tail] // it begins with the time
	}
	value := r.Value
	if h.Layout.Rewrite != nil { // the row also has the offset of its record; the last part is the value
		h.Layout.Rewrite(r.Value, func(part *[]byte) error { value = *part; return nil })
	}
	if h.values != nil { // another build may have written the same value without a new field
		if decoded, err := h.values.JSON(value); err == nil {
			value = decoded
		}
	}
	hash := maphash.Comparable(heldSeed,
		[4]uint64{uint64(r.partition), uint64(at), maphash.Bytes(heldSeed, key), maphash.Bytes(heldSeed, value)})
	h.sums[at/h.step] += sign * hash
	if h.sums[at/h.step] == 0 {
		delete(h.sums, at/h.step)
	}
}

// checkHeld refuses while an operator upstream holds other records than in the recomputation.
func (x *execution) checkHeld(ctx context.Context, h horizons, at recompute.Position) error {
	all, kept := make(map[*store]*heldRecords), make(map[*store]*Keeping)
	for _, s := range filter(x.scope.stores, (*store).holdsRecords) {
		all[s] = &heldRecords{store: s, step: max(1000, s.Retention/timeSteps), sums: make(map[int64]uint64)}
		kept[s] = new(x.keepingOf(s.nodes, s.windowedNodes(), at))
		if codecs, err := x.catalog.Store(s.Name); err == nil {
			all[s].values = codecs.Value
		}
	}
	if len(all) == 0 {
		return nil
	}
	err := x.ledger.walkStores(func(s *store, want, got row) error {
		if all[s] != nil && !sameValue(want, got) && !h.hasExpired(s, want) && !kept[s].keepsRow(s, want) {
			all[s].add(want, 1)
			all[s].add(got, ^uint64(0))
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, s := range x.scope.stores {
		if all[s] == nil || len(all[s].sums) == 0 {
			continue
		}
		until := "they are sent"
		if s.Layout.IsAppended {
			last := (slices.Max(slices.Collect(maps.Keys(all[s].sums))) + 1) * all[s].step
			until = "event time has passed " + text.Time(last+s.Retention).Format(time.RFC3339)
		}
		return x.refuseForRebuild(ctx, "store %q upstream holds other records than the recomputation, which would "+
			"make the results wrong again until %s", s.Name, until)
	}
	return nil
}
