package worker

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/notice"
)

// Compaction keeps a tombstone for at least delete.retention.ms. So a table can have missed one
// only if all of these hold:
//
//   - Compaction has removed an offset that the task had not read.
//   - The record before it is older than delete.retention.ms.
//   - The task began to read the topic longer ago than that. A first load has no rows to delete.
//
// The task suspects its backlog when it opens, and each fetch that skips offsets. The notice can be
// missing if the task moves or crashes just after it has read past the gap, or if event times are
// in the future.

const (
	// After a longer stop, the backlog is checked before the task commits past it, so that a crash
	// cannot lose the notice. A failover does not wait for that.
	longStop         = 10 * time.Minute
	backlogCheckTime = 2 * time.Second // then the check continues in the background
	tombstoneRetry   = 10 * time.Second
)

// suspect is a range of offsets, and a time in ms before which none of its tombstones matter.
type suspect struct{ from, end, since int64 }

func (s suspect) isEmpty() bool { return s.from >= s.end }

func (s suspect) with(other suspect) suspect {
	switch {
	case s.isEmpty():
		return other
	case other.isEmpty():
		return s
	}
	return suspect{min(s.from, other.from), max(s.end, other.end), min(s.since, other.since)}
}

// tombstoneWatch looks for missed tombstones in one input partition that fills a table.
type tombstoneWatch struct {
	topic     string
	source    string // the topic, or the name of the pattern that matches it
	table     string
	began     int64 // the wall clock when the table began to load; -1 if unknown
	last      int64 // the time of the last fetched record; -1 if unknown
	unchecked suspect
	isBusy    bool
	checkedAt time.Time
	repair    rowRepair
}

// The times in the offsets' metadata. The matches of a pattern share theirs.
func (x *tombstoneWatch) beganClock() meta.Clock { return meta.LoadClock(x.source) }
func (x *tombstoneWatch) foundClock() meta.Clock { return meta.DeletesClock(x.source) }

// suspect adds offsets that follow the last fetched record.
func (x *tombstoneWatch) suspect(from, end int64) {
	x.unchecked = x.unchecked.with(suspect{from, end, max(x.began, x.last)})
}

// passed notes the time of a record. One of the future does not tell when the next was written.
func (x *tombstoneWatch) passed(at, now int64) {
	if at <= now+meta.ClockSkew {
		x.last = max(x.last, at)
	}
}

// fetched takes the records, with markers, of a fetch from an offset.
func (x *tombstoneWatch) fetched(from int64, records []*kgo.Record, now int64) {
	last := records[len(records)-1]
	if end := last.Offset + 1; end-from > int64(len(records)) {
		x.suspect(from, end)
	}
	x.passed(last.Timestamp.UnixMilli(), now)
}

// watchTombstones starts the watches. Call it after startInputs.
func (o *opener) watchTombstones() {
	o.tombstones = make([]*tombstoneWatch, len(o.sub.Inputs))
	flow := graph.NewFlow(graph.Parents|graph.Repartitions, o.env.Graph.Subs...)
	ctx, cancel := context.WithTimeout(o.ctx, backlogCheckTime)
	defer cancel()
	now := time.Now().UnixMilli()
	for _, i := range o.inputs {
		in, c := o.sub.Inputs[i], &o.committed[i]
		tables := tablesOf(flow, in)
		if tables == nil {
			continue
		}
		table := tables[0]
		declared := slices.IndexFunc(o.sub.Inputs, func(other *graph.Input) bool { return other.Node == in.Node })
		x := &tombstoneWatch{topic: o.topic(i), source: o.sub.Inputs[declared].Name, last: -1,
			table: cmp.Or(table.WrittenStore, table.Label()), repair: o.newRowRepair(flow, i, tables)}
		o.tombstones[i] = x
		if o.Carried().KeptTime(x.foundClock()) >= 0 {
			x.repair.ask(o.Inputs().Next(i) + o.Inputs().Lag(i))
		}
		x.began = o.Carried().KeptTime(x.beganClock())
		if c.Next <= 0 {
			x.began = now
			continue
		}
		if isRebuilt(flow, table) {
			x.last = now
			continue
		}
		x.passed(c.Meta.PartitionTime, now)
		x.suspect(o.Inputs().Next(i), o.Inputs().Next(i)+o.Inputs().Lag(i))
		if !x.unchecked.isEmpty() && now-x.unchecked.since > longStop.Milliseconds() {
			s := x.begin()
			found, err := o.inspect(ctx, x.topic, s)
			o.endTombstoneCheck(x, s, found, err)
		}
	}
}

// tablesOf returns the tables whose rows are the records of a user's topic.
func tablesOf(flow *graph.Flow, in *graph.Input) (tables []*graph.Node) {
	if in.IsInternal() {
		return nil
	}
	isComputed := func(n *graph.Node) bool { return n.Sends != graph.Events && n.WrittenStore != "" || n.ReplacesRows }
	for _, n := range flow.Downstream(isComputed, in.Node) {
		if n.ReplacesRows {
			tables = append(tables, n)
		}
	}
	return tables
}

// isRebuilt reports whether a restore removes all traces of deleted rows: the table is restored
// from its input, and no store or topic downstream has its rows.
func isRebuilt(flow *graph.Flow, table *graph.Node) bool {
	keepsRows := func(n *graph.Node) bool { return n.WrittenStore != "" || flow.Output[n] != nil }
	return flow.StoreOf(table).Source != "" && !slices.ContainsFunc(flow.Downstream(nil, flow.After[table]...), keepsRows)
}

// begin starts a check, and returns its offsets.
func (x *tombstoneWatch) begin() (s suspect) {
	s, x.unchecked = x.unchecked, suspect{}
	x.isBusy, x.checkedAt = true, time.Now()
	return s
}

// checkTombstones asks the brokers about suspect offsets, in the background.
func (t *Task) checkTombstones(x *tombstoneWatch) {
	if x.unchecked.isEmpty() || x.isBusy || time.Since(x.checkedAt) < tombstoneRetry {
		return
	}
	w, s := t.Worker(), x.begin()
	w.env.Host.Go(func() {
		ctx, cancel := context.WithCancel(t.ctx)
		defer cancel()
		defer context.AfterFunc(w.env.Context, cancel)()
		found, err := t.inspect(ctx, x.topic, s)
		w.post(func() {
			if slices.Contains(w.tasks, t) {
				t.endTombstoneCheck(x, s, found, err)
			}
		})
	})
}

// compaction is what a check has found.
type compaction int

const (
	nothingRemoved compaction = iota
	tombstonesKept            // the topic is compacted, but the range is too young to lack one
	tombstonesDoubtful
)

// inspect may be called from any goroutine.
func (t *Task) inspect(ctx context.Context, topic string, s suspect) (compaction, error) {
	c := t.worker.env.Cluster
	retention, err := cluster.DeleteRetention(ctx, c.Client, topic)
	if err != nil || retention == cluster.NotCompacted {
		return nothingRemoved, err
	}
	if time.Now().UnixMilli()-s.since <= retention {
		return tombstonesKept, nil
	}
	was, err := c.WasCompacted(ctx, changelog.Range{Topic: topic, Partition: t.taskID.Partition, From: s.from, End: s.end})
	if was || cluster.IsOutOfRange(err) {
		return tombstonesDoubtful, nil
	}
	return nothingRemoved, err
}

func (t *Task) endTombstoneCheck(x *tombstoneWatch, s suspect, found compaction, err error) {
	x.isBusy = false
	switch {
	case err != nil:
		x.unchecked = x.unchecked.with(s)
		t.worker.env.Log.Debug("the check for missed tombstones failed; trying again", "topic", x.topic, "error", err)
	case found == tombstonesDoubtful:
		t.Carried().KeepTime(x.foundClock(), time.Now().UnixMilli())
		x.repair.ask(s.end)
	case found == tombstonesKept && x.began >= 0 && t.Carried().KeptTime(x.beganClock()) < 0:
		// Otherwise the next owner would take the rest of a first load for the backlog of a long stop.
		t.Carried().KeepTime(x.beganClock(), x.began)
	}
}

// reportTombstones starts the checks and repairs that are due, and returns the notices.
func (t *Task) reportTombstones() (all []notice.Notice) {
	for i, x := range t.tombstones {
		if x == nil {
			continue
		}
		t.checkTombstones(x)
		t.repairRows(i, x)
		found := t.Carried().KeptTime(x.foundClock())
		if found < 0 || time.Since(time.UnixMilli(found)) >= gapNoticeLife {
			continue
		}
		remedy := "list the keys that only the table has with `reconcile`, and remove them with `state erase`"
		if x.repair.tables != nil {
			remedy = "wait: kolk deletes them when the task has caught up"
		}
		all = append(all, notice.Notice{Kind: notice.MissedDeletes, Task: t.id(), Store: x.table,
			Subject: fmt.Sprintf("deletes of %s/%d", x.source, t.taskID.Partition),
			Problem: fmt.Sprintf("table %q may keep deleted rows: by %s, compaction had removed unread records that may "+
				"have been older than delete.retention.ms", x.table, time.UnixMilli(found).UTC().Format(time.RFC3339)),
			Remedy: remedy + " (docs/sources.md#missed-tombstones)"})
	}
	return all
}
