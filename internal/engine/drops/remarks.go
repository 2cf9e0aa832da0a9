package drops

import (
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/notice"
)

// lossReasons are the reasons whose totals are committed. Duplicates, for example, are no loss.
var lossReasons = append([]string{"no_row", "row_newer", "closed", "overflow", "skipped"}, graph.Lossy...)

// Remarks returns the totals for the next commit: Lost, Unjoined, Chosen and Wrong.
func (s *Counters) Remarks() meta.Remarks {
	return meta.Remarks{Lost: s.lostSoFar(), Unjoined: s.unjoined + s.openUnjoined, Chosen: s.Chosen(), Wrong: s.wrong}
}

// Wrong returns meta.Remarks.Wrong. The caller must not change it.
func (s *Counters) Wrong() map[notice.Kind]int64 { return s.wrong }

// NoteWrong sets a time of meta.Remarks.Wrong, and asks for a commit. A rollback keeps it.
func (s *Counters) NoteWrong(kind notice.Kind, now int64) {
	all := make(map[notice.Kind]int64)
	maps.Copy(all, s.wrong)
	all[kind] = now
	s.wrong, s.hasUncommitted = all, true
}

// HasUnexpected reports whether the open transaction has a drop or estimate that fires the alert.
func (s *Counters) HasUnexpected() bool {
	for _, c := range s.counters {
		if c.open.Records > 0 && !c.isHarmless && c.node.decl != nil && c.node.decl.IsUnexpected(c.reason) {
			return true
		}
	}
	return s.hasOpenEstimate
}

// NoteRedated counts a record for meta.Redated.
func (s *Counters) NoteRedated() {
	s.openRedated = meta.Lost{Records: s.openRedated.Records + 1, Last: s.config.Wall()}
}

// lostSoFar returns the committed totals, with the losses of the open transaction.
func (s *Counters) lostSoFar() map[string]meta.Lost {
	var all map[string]meta.Lost
	add := func(reason string, open meta.Lost) {
		if open.Records == 0 {
			return
		}
		if all == nil { // earlier results are still in use, and a rollback returns to s.lost
			all = make(map[string]meta.Lost)
			maps.Copy(all, s.lost)
		}
		sum := all[reason]
		all[reason] = meta.Lost{Records: sum.Records + open.Records, Last: max(sum.Last, open.Last)}
	}
	for _, c := range s.counters {
		if c.open.Records > 0 && !c.isHarmless && slices.Contains(lossReasons, c.reason) {
			add(c.reason, c.open)
		}
	}
	add(meta.Redated, s.openRedated)
	if all == nil {
		return s.lost
	}
	return all
}

// Stray notes that a processor has made a record for a key that may belong to another task. It
// reports false if the key surely does, because only kolk has chosen the partitions.
func (s *Counters) Stray(n *graph.Node) (mayBelong bool) {
	if s.config.HasOtherProducers && !slices.Contains(s.strays, n) {
		s.strays = append(s.strays, n)
	}
	return s.config.HasOtherProducers
}

// Strays returns the nodes that Stray has noted.
func (s *Counters) Strays() []*graph.Node { return s.strays }
