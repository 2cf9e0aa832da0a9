package worker

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/notice"
)

// A row that compaction has removed before the task read it is gone, with its key and time. So the
// task reports a wrong result if it has fetched past such a gap, and a joined stream had unread
// records of the time in which the row may have been valid.

// joinedRows watches one input partition whose rows are joined with streams.
type joinedRows struct {
	streams   []string
	last      int64 // the timestamp of the last fetched record
	unchecked suspect
	isBusy    bool
	checkedAt time.Time
}

// watchJoinedRows starts the watches. Call it after startInputs.
func (o *opener) watchJoinedRows() {
	o.joinedRows = make([]*joinedRows, len(o.sub.Inputs))
	if o.env.Graph.Strict == nil {
		return
	}
	for _, joined := range o.env.Cluster.Resolved().JoinedTopics() {
		for _, i := range o.inputs {
			if o.topic(i) == joined.Table {
				unread := o.env.unreadSince(joined.Streams)
				o.joinedRows[i] = &joinedRows{streams: joined.Streams, last: max(unread, o.committed[i].Meta.PartitionTime)}
			}
		}
	}
}

// unreadSince returns the time in ms from which on the records of some inputs were unread when the
// instance started. The present offsets would not do: other tasks may have read on to a sorting
// topic.
func (env *Env) unreadSince(topics []string) (since int64) {
	now := time.Now().UnixMilli()
	for _, topic := range topics {
		at := env.atStart.inputs.NewestTime(topic)
		for _, in := range env.Graph.Inputs() {
			if at < 0 && !in.IsInternal() && in.Name == topic {
				at = startTime(in.Start, now) - 1
			}
		}
		since = max(since, at+1)
	}
	return since
}

func startTime(s graph.Start, now int64) int64 {
	if s.Latest || s.Back > 0 {
		return now - s.Back
	}
	return s.At
}

// fetched takes the records, with markers, of a fetch from an offset. The rows before loadEnd are
// loaded first, so no record needs their history.
func (x *joinedRows) fetched(from, loadEnd int64, records []*kgo.Record) {
	final := records[len(records)-1]
	if hasGap := final.Offset+1-from > int64(len(records)); hasGap {
		for _, r := range records {
			from = max(from, loadEnd)
			if r.Offset > from {
				x.unchecked = x.unchecked.with(suspect{from, final.Offset + 1, x.last})
				break
			}
			from, x.last = r.Offset+1, max(x.last, r.Timestamp.UnixMilli())
		}
	}
	x.last = max(x.last, final.Timestamp.UnixMilli())
}

// begin starts a check if one is due, and returns its offsets.
func (x *joinedRows) begin() (s suspect) {
	if x.unchecked.isEmpty() || x.isBusy || time.Since(x.checkedAt) < tombstoneRetry {
		return suspect{}
	}
	s, x.unchecked = x.unchecked, suspect{}
	x.isBusy, x.checkedAt = true, time.Now()
	return s
}

// end ends the check of s. One that has failed is repeated.
func (x *joinedRows) end(s suspect, err error) {
	x.isBusy = false
	if err != nil {
		x.unchecked = x.unchecked.with(s)
	}
}

// checkJoinedRows asks the brokers about the gaps in an input, in the background.
func (t *Task) checkJoinedRows(i int) {
	x, env, topic := t.joinedRows[i], t.Worker().env, t.topic(i)
	if x == nil {
		return
	}
	s := x.begin()
	if s.isEmpty() {
		return
	}
	env.Host.Go(func() {
		ctx, cancel := context.WithCancel(t.ctx)
		defer cancel()
		defer context.AfterFunc(env.Context, cancel)()
		r := changelog.Range{Topic: topic, Partition: t.taskID.Partition, From: s.from, End: s.end}
		stream, at, err := env.Cluster.NeedsCompactedRows(ctx, r, x.streams, s.since)
		if stream != "" {
			env.Observer.Notice(notice.Notice{Kind: notice.DataLoss, Task: t.id(), Subject: "rows of " + r.String(),
				Problem: fmt.Sprintf("compaction has removed rows from offset %d on before the task read them, so records "+
					"of %s from %s on may be joined with a wrong row, or with none",
					s.from, stream, time.UnixMilli(at).UTC().Format(time.RFC3339)),
				Remedy: "check the results of these records; " + env.Cluster.KeepHistory(topic, stream)})
		}
		t.do(func() { x.end(s, err) })
	})
}
