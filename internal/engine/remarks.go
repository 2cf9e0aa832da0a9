package engine

import (
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// lossReasons are the reasons whose totals are committed. Duplicates, for example, are no loss.
var lossReasons = append([]string{"no_row", "row_newer", "closed", "overflow", "skipped"}, graph.Lossy...)

// remarksInput returns the input whose offset has the meta.Remarks. A task may go on without a
// match, and it commits no offset of a topic that lacks its partition.
func (t *Task) remarksInput() int {
	for i, in := range t.Sub.Inputs {
		if t.queues.IsStarted(i) && !in.IsMatch() {
			return i
		}
	}
	return slices.IndexFunc(t.Sub.Inputs, func(in *graph.Input) bool { return in.Pattern != nil })
}

// Remarks returns those of the next commit.
func (t *Task) Remarks() meta.Remarks {
	return meta.Remarks{Writes: t.env.Writes, Lost: t.lostSoFar(), Chosen: t.Chosen(),
		Unjoined: t.unjoined + t.openUnjoined, Predates: len(t.env.Writes) > 0 && t.carried.Past().PredatesWrites(),
		IsStrict: t.env.Plan.IsStrict()}
}

// HasSwitched reports whether the committed offset of an input is of the other constructor of
// topologies. Without a commit, plan would announce a switch for as long as the task is idle.
func (t *Task) HasSwitched(input int, committed *meta.Meta) bool {
	return input == t.remarksInput() && committed.IsStrict != t.env.Plan.IsStrict()
}

// lostSoFar returns the committed totals, with the losses of the open transaction.
func (t *Task) lostSoFar() map[string]meta.Lost {
	var all map[string]meta.Lost
	for _, c := range t.counters {
		if c.open.Records == 0 || c.harmless || !slices.Contains(lossReasons, c.Reason) {
			continue
		}
		if all == nil {
			all = make(map[string]meta.Lost)
			maps.Copy(all, t.lost)
		}
		sum := all[c.Reason]
		all[c.Reason] = meta.Lost{Records: sum.Records + c.open.Records, Last: max(sum.Last, c.open.Last)}
	}
	if all == nil {
		return t.lost
	}
	return all
}

// commitLost adds the losses of the transaction to the totals.
func (t *Task) commitLost() {
	t.lost, t.unjoined, t.openUnjoined = t.lostSoFar(), t.unjoined+t.openUnjoined, 0
	for _, c := range t.counters {
		c.open = meta.Lost{}
	}
}

// Stray notes that a processor has made a record for a key that may belong to another task. It
// reports false if the key surely does: see Env.HasOtherProducers.
func (t *Context) Stray(n *graph.Node) (mayBelong bool) {
	if t.env.HasOtherProducers && !slices.Contains(t.strays, n) {
		t.strays = append(t.strays, n)
	}
	return t.env.HasOtherProducers
}

// Strays returns the nodes of Context.Stray, unless the samples of the inputs explain their keys.
func (t *Task) Strays() []*graph.Node {
	for _, p := range t.partitionChecks {
		if p != nil && p.Misplaced > 0 {
			return nil
		}
	}
	return t.strays
}
