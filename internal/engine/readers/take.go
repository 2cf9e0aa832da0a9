package readers

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/state"
)

// Take makes the decoded head of an input the current record.
func (t *Set) Take(i int) {
	r, in := t.env.Queues.Head(i), t.env.Sub.Inputs[i]
	e := t.env.Queues.HeadTime(i)
	t.env.Current.Take(i, r, e.At)
	switch {
	case e.IsRedated:
		t.env.Drops.NoteRedated()
	case e.IsEstimated && !in.IgnoresTime && !in.FillsTime:
		t.env.Drops.NoteEstimate(i)
	}
	if len(r.Headers) > 0 && in.Repartition {
		rec := t.env.Current.Rec()
		rec.Headers, rec.Erasure = current.CutErasure(r.Headers)
	} else if slices.ContainsFunc(r.Headers, isCopyHeader) { // results that come back to the topic are no copies
		rec := t.env.Current.Rec()
		rec.Headers = slices.DeleteFunc(slices.Clone(rec.Headers), isCopyHeader)
	}
	if t.env.Current.IsTimed() { // otherwise the source sets its node only when it needs to
		t.env.Current.SetNode(in.Node)
	}
}

// Process passes the current record to the operators, and removes it from the queue of its input.
func (t *Set) Process(i int) {
	isSuspicious := len(t.env.Queues.Misses()) > 0
	if isSuspicious {
		t.suspect()
	}
	headers, rec := t.env.Queues.Head(i).Headers, t.env.Current.Rec()
	isReplayed := len(headers) > 0 && headers[len(headers)-1].Key == current.ReentryHeader
	in := t.env.Sub.Inputs[i]
	rec.IsOldRow = in.SkipsOldRows && t.env.Queues.IsOldRow(i)
	if in.SkipsOldRows {
		rec.FollowsTombstone, rec.PrecedesTombstone = t.env.Queues.TombstoneTurn(i)
	}
	// The reader of a sorting topic has the nodes that a replay is meant for.
	if !isReplayed || in.SortedBy != nil || t.reenter(in.Node) {
		t.sources[i].reader.Process(rec)
	}
	rec.Erasure = nil // what is due now does not follow from it
	if isSuspicious {
		t.countOverdue(i)
	}
	t.popHead(i)
}

// reenter moves the ReentryHeader of the present record to its Reentry, so that the header does not
// pass downstream. It returns false if the record has failed.
func (t *Set) reenter(source *graph.Node) bool {
	r := t.env.Current.Rec()
	last := len(r.Headers) - 1
	header := r.Headers[last]
	r.Headers = r.Headers[:last:last]
	_, name, _ := strings.Cut(string(header.Value), " ")
	if !slices.ContainsFunc(t.env.Sub.Stores, func(d *state.Decl) bool {
		id := t.env.Current.TopicID(graph.LogTopic(t.env.App, d))
		return d.Layout.IsByID && id != [16]byte{} && current.ReentryValue(id, name) == string(header.Value)
	}) {
		return true
	}
	var node *graph.Node
	if i := slices.IndexFunc(t.env.Sub.Nodes, func(n *graph.Node) bool { return n.Name == name }); i >= 0 {
		node = t.env.Sub.Nodes[i]
	}
	r.Reentry = current.NewReentry(header, node)
	isOnTheWay := r.Reentry.IsBefore(source)
	if !isOnTheWay {
		t.env.Drops.Fail("process", source, r, fmt.Errorf("the record is a replay for node %q, to which this build "+
			"does not send it; run the build that has the node", name))
	}
	return isOnTheWay
}

// Row decodes a record for engine.Task.SourceRow, between the calls of current.Record.BeginRestore
// and EndRestore.
func (t *Set) Row(i int, r *input.Record, partitionTime int64) (ok bool) {
	reader := t.sources[i].reader
	if in := t.env.Sub.Inputs[i]; in.TakesSentTimes {
		r.TakeSentTime(in.Name)
	}
	t.env.Queues.RestorePartitionTime(i, partitionTime)
	t.isDecoding = true
	at, isDecoded := reader.Decode(r)
	t.isDecoding = false
	if !isDecoded {
		return false
	}
	at, ok = t.restoredTime(i, r, at, partitionTime)
	if !ok {
		return false
	}
	key, value, err := reader.Row()
	if err != nil {
		current.Fatal(t.env.Current.Wrap("restore", t.env.Current.Node(), err))
	}
	r.Key, r.Value, r.Time = key, value, at
	return true
}
