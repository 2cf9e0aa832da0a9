package backfill

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
)

// Keeping says what stays as it is in a store or an output, because history is missing.
type Keeping struct {
	// KeptBefore is the first start of a window that is replaced, in ms; 0 if none is kept, and
	// engine.Never if all are.
	KeptBefore  int64    `json:"kept_before,omitempty"`
	KeptBecause []string `json:"kept_because,omitempty"`
	// GetsCutWindows is set if the store began later than the input does now, and the flag lets it
	// have its earlier windows, however partial. They are not sent as events or final results.
	GetsCutWindows bool `json:"gets_cut_windows,omitempty"`
	// KeepsUnmatched is set if the rows that the recomputation lacks stay, because compaction may have
	// removed their records.
	KeepsUnmatched bool `json:"keeps_unmatched,omitempty"`
	// IsAtRisk is set if the flag lets rows be replaced whose recomputation may be wrong.
	IsAtRisk bool `json:"at_risk,omitempty"`

	timesBefore int64 // KeptBefore for results whose keys show no window, by their event times
	storeSince  int64 // from when on the application's store has all records; -1 if it always had
}

// keepingOf returns what is kept of the results of ends. windowed are the nodes whose windows they
// have. Without any, nothing can be kept: a total has no part that is complete.
func (p *Plan) keepingOf(ends, windowed []*graph.Node, at recompute.Position) (k Keeping) {
	limits := p.reach.Of(ends...)
	boundOf := func(b recompute.Bound) int64 {
		if p.o.AllowsMissingHistory {
			return b.Partial
		}
		return b.From
	}
	if len(windowed) > 0 {
		k.KeptBefore, k.timesBefore = boundOf(limits.Starts()), boundOf(limits.Times())
	}
	k.IsAtRisk = limits.Starts().From > k.KeptBefore
	if k.KeptBefore == 0 {
		return k
	}
	inputSince := int64(0)
	for _, l := range limits {
		inputSince = max(inputSince, l.Since)
		if boundOf(l.Starts) > 0 {
			k.KeptBecause = appendNew(k.KeptBecause, l.Why)
		}
	}
	k.storeSince = engine.Never
	for _, n := range windowed {
		k.storeSince = min(k.storeSince, p.job.SinceOf(n, at))
	}
	k.GetsCutWindows = p.o.AllowsMissingHistory && k.storeSince >= inputSince
	if k.GetsCutWindows {
		// The margins protect right results, and a new store has none there. With them, a Deduplicate
		// of a day would cost it two days of final results.
		cut := p.reach.WithoutMargins(ends...)
		k.KeptBefore, k.timesBefore = cut.Starts().Partial, cut.Times().Partial
		k.IsAtRisk = limits.Starts().From > k.KeptBefore
	}
	return k
}

// IsOfNewStore reports whether the store began after the kept windows. They lack their rows then,
// and do not get them.
func (k *Keeping) IsOfNewStore() bool { return k.KeptBefore > 0 && k.storeSince >= k.KeptBefore }

// unchangedBefore returns the time before which no window begins that gets another value.
func (k *Keeping) unchangedBefore() int64 {
	if k.GetsCutWindows {
		return 0
	}
	return k.KeptBefore
}

// keepsRow reports whether a row of a store stays as the application has it.
func (k *Keeping) keepsRow(s *store, r row) bool {
	if k.KeptBefore == 0 {
		return false
	}
	_, start, _, err := s.Split(r.Key)
	isCutInStore := k.GetsCutWindows && start <= k.storeSince
	return err == nil && start < k.KeptBefore && !isCutInStore
}

// keepsResult reports whether an output gets nothing for a key. last is the recomputed result, or a
// tombstone. got is what the topic has in its place.
func (out *output) keepsResult(keys *text.Codec, last row, got []row) bool {
	k := &out.Keeping
	if k.KeptBefore == 0 {
		return false
	}
	// The topic may have right values from a store that the new one has replaced.
	isOlderThanStore := func(r row) bool { return r.Value != nil && r.Time < k.storeSince }
	getsCutWindows := k.GetsCutWindows && !slices.ContainsFunc(got, isOlderThanStore)
	if last.Time < k.KeptBefore && !getsCutWindows { // no window begins after its result, so spare the decoding
		return true
	}
	at, before := last.Time, k.timesBefore
	for _, r := range got {
		at = min(at, r.Time)
	}
	if start, ok := out.WindowStart(keys, last.Key); ok {
		at, before = start, k.KeptBefore
	}
	isCutInStore := getsCutWindows && at <= k.storeSince
	return at < before && !isCutInStore
}

// newSince returns the time from which on a replaced store has all records. recomputed is that of
// the recomputation.
func (k *Keeping) newSince(recomputed int64) int64 {
	if k.KeptBefore == 0 || k.GetsCutWindows {
		return recomputed
	}
	return min(k.storeSince, k.KeptBefore-1) // the kept rows are as complete as they were
}

// replacedSince returns the time from which on all replaced stores get all records; -1 if none is
// missing.
func (p *Plan) replacedSince() int64 {
	since := p.since
	for _, s := range p.Stores {
		if s.KeptBefore > 0 {
			since = max(since, s.KeptBefore)
		}
	}
	return since
}

// windowedNodes returns the nodes of a store if it has windows.
func (s *store) windowedNodes() []*graph.Node {
	if s.Layout.Form.Tail() == 0 {
		return nil
	}
	return s.nodes
}

// windowsBefore returns the last aggregations before some sinks, as far as they have windows.
func (s *scope) windowsBefore(sinks []*graph.Node) []*graph.Node {
	isTable := func(n *graph.Node) bool { return n.WrittenStore != "" && n.SendsUpdates() }
	return filter(s.records.Upstream(isTable, sinks...), func(n *graph.Node) bool {
		return isTable(n) && s.StoreOf(n).Layout.Form.Tail() > 0
	})
}
