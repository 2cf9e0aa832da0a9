package engine

import (
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/engine/invariants"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// InputOffset is what a commit writes for one input: the offset to go on from, and its metadata.
type InputOffset struct {
	Input    int
	Next     int64
	Metadata string
}

// Offsets returns the present offsets of all inputs, for the next commit. Their metadata has what
// the next owner of the task needs to know.
func (t *Task) Offsets() []InputOffset {
	t.queues.FollowMatches(t.clocks.View().PartitionTime)
	t.carried.FollowMatches()
	out, remarked := make([]InputOffset, len(t.Sub.Inputs)), t.remarksInput()
	for i := range t.Sub.Inputs {
		m := t.meta(i)
		t.clocks.SaveStep(i, &m)
		t.writeOpenWindows(&m)
		if i == remarked {
			m.Remarks = t.Remarks()
		}
		out[i] = InputOffset{Input: i, Next: t.queues.Next(i), Metadata: m.Encode()}
	}
	if invariants.Enabled {
		t.checks.offered = slices.Clone(out)
	}
	return out
}

// PresentOffsets is Offsets without a Prepare, for a driver whose tasks read what the others have
// not committed. It returns nil if the task may hold records until its commit: no hold tells of
// those.
func (t *Task) PresentOffsets() (all []InputOffset, err error) {
	waitsForCommit := func(n *graph.Node) bool { return n.Holds == graph.UntilCommit }
	if t.failed != nil || slices.ContainsFunc(t.Sub.Nodes, waitsForCommit) {
		return nil, t.failed
	}
	defer t.recoverError("process", &err)
	t.globals.Pin()
	t.clocks.NoteHolds()
	return t.Offsets(), nil
}

// meta returns the metadata for the next commit of an input's offset.
func (t *Task) meta(input int) meta.Meta {
	m := meta.Meta{PartitionTime: t.queues.PartitionTime(input), TransactionalID: t.env.TransactionalID}
	t.carried.Save(input, t.queues.Next(input), &m)
	m.Source.ConfluentKeys = t.env.ConfluentKeys
	marks := new(meta.Marks)
	t.clocks.Save(input, &m, marks)
	return m
}

// MetaSize returns the length in bytes of the metadata that the next commit writes for an input.
// With ordering, it has the longest cursor and places, which are never left out.
func (t *Task) MetaSize(i int) int {
	m := t.meta(i)
	if t.isOrdered {
		// The padding stands in for their growth. It is added before encoding, which expands it too.
		m.TransactionalID += strings.Repeat(" ", input.SavedSize)
	}
	return len(m.Encode())
}

// Listed reports whether the committed offset of an input describes the task as it is now: its
// stores, its repartition topics and its order. If not, call CommitFirst.
func (t *Task) Listed(input int, m meta.Meta) bool {
	return t.carried.IsListed(input, &m) && !t.clocks.IsSwitched(input, &m)
}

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
	r := t.drops.Remarks()
	r.Writes, r.IsStrict = t.env.Writes, t.env.Plan.IsOneLog()
	r.Predates = len(t.env.Writes) > 0 && t.carried.Past().PredatesWrites()
	return r
}

// HasSwitched reports whether the committed offset of an input is of the other constructor of
// topologies. Without a commit, plan would announce a switch for as long as the task is idle.
func (t *Task) HasSwitched(input int, committed *meta.Meta) bool {
	return input == t.remarksInput() && committed.IsStrict != t.env.Plan.IsOneLog()
}
