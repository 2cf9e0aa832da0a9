package dlq

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/tools/backfilled"
)

// Failure returns the node and the input record that a dead letter is about. The caller must set
// IsInternal. Topic is empty for a record that has waited.
func Failure(r engine.Record) (node string, failed backfilled.Record) {
	record := changelog.Record{Key: r.Key, Value: r.Value, Timestamp: r.Time}
	for _, h := range r.Headers {
		record.Headers = append(record.Headers, kgo.RecordHeader(h))
	}
	l := parse(changelog.Range{}, record)
	return l.Node, l.failed(false)
}

func (l *Letter) failed(isInternal bool) backfilled.Record {
	return backfilled.Record{Topic: l.topic, Partition: l.partition, Offset: l.offset, IsInternal: isInternal,
		Key: l.record.Key, Value: l.record.Value, Time: l.record.Timestamp}
}

// backfills knows those that the state of the application comes from.
type backfills struct {
	stamps     map[*graph.Node]int64    // of the nodes that write a backfilled store
	ways       map[*graph.Node][]string // likewise: see backfilled.Question
	restoredAt int64
	journal    func() backfilled.Journal
}

func findBackfills(ctx context.Context, c *admin.Client, flow *graph.Flow, offsets []cluster.Offset) *backfills {
	b := &backfills{stamps: make(map[*graph.Node]int64), ways: make(map[*graph.Node][]string)}
	var committed []meta.Committed
	for _, o := range offsets {
		committed, b.restoredAt = append(committed, o.Committed), max(b.restoredAt, o.Meta.RestoredAt())
	}
	for _, n := range flow.Nodes {
		if n.WrittenStore == "" {
			continue
		}
		if stamp := backfilled.Stamp(flow.StoreOf(n), committed); stamp > 0 {
			b.stamps[n] = stamp
			for _, above := range flow.Upstream(nil, n) {
				b.ways[n] = append(b.ways[n], above.Name)
			}
		}
	}
	b.journal = sync.OnceValue(func() backfilled.Journal {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		notes, _ := backfilled.Read(ctx, c.Cluster) // without them, the answer is Maybe
		return notes
	})
	return b
}

// counted answers whether a backfill has counted the record of a letter in the store of a node.
func (f *forecast) counted(n *graph.Node, l *Letter, isBeforeReset bool) backfilled.Answer {
	b := f.backfills
	if b.stamps[n] == 0 {
		return backfilled.No
	}
	return b.journal().HasCounted(b.stamps[n], &backfilled.Question{Record: l.failed(f.inputs[l.topic].isInternal),
		Store: f.far.StoreOf(n), Way: b.ways[n], RestoredAt: b.restoredAt, IsBeforeReset: isBeforeReset})
}

// warnOfBackfills answers whether a replay would count the record a second time after a backfill.
// The warning ends with the next step.
func (f *forecast) warnOfBackfills(l *Letter, r *route, isBeforeReset bool) backfilled.Answer {
	if len(f.backfills.stamps) == 0 || r.failed == nil {
		return backfilled.No
	}
	// A second record does no harm downstream of a window that drops it, or of a row that it replaces.
	isHarmless := func(n *graph.Node) bool { return n.ReplacesRows || f.loses(n, l) }
	reached := f.far.Downstream(isHarmless, r.failed)
	stores := make(map[backfilled.Answer][]string)
	for _, n := range f.far.Downstream(nil, r.failed) {
		d := f.far.StoreOf(n)
		if n.Sends != graph.Updates || d.Name == "" || d.Layout.IsInternal { // no backfill can name it
			continue
		}
		answer, name := f.counted(n, l, isBeforeReset), strconv.Quote(d.Name)
		countsReplay := slices.Contains(reached, n) && !isHarmless(n)
		matters := answer == backfilled.No || countsReplay
		if matters && !slices.Contains(stores[answer], name) {
			stores[answer] = append(stores[answer], name)
		}
	}
	list := func(a backfilled.Answer) string { return strings.Join(stores[a], ", ") }
	switch {
	case len(stores[backfilled.Yes]) > 0:
		step := "dismiss it"
		if lacking := slices.Concat(stores[backfilled.No], stores[backfilled.Maybe]); len(lacking) > 0 {
			step = fmt.Sprintf("backfill %s too, then dismiss it", strings.Join(lacking, ", "))
		}
		l.Warnings = append(l.Warnings,
			fmt.Sprintf("counts twice in %s, whose backfill has counted it: %s", list(backfilled.Yes), step))
		return backfilled.Yes
	case len(stores[backfilled.Maybe]) > 0:
		l.Warnings = append(l.Warnings, fmt.Sprintf("may count twice in %s, whose backfill may have counted it: "+
			"compare the row of its key with `explain`", list(backfilled.Maybe)))
		return backfilled.Maybe
	}
	return backfilled.No
}

// UnreadReplays returns the IDs of the replayed letters whose copies the application has yet to
// read from users' topics. It looks only for those that selects accepts. next returns a committed
// offset.
func UnreadReplays(ctx context.Context, c *admin.Client, selects func(node string, r backfilled.Record) bool,
	next func(topic string, partition int32) int64) (found []string, _ error) {
	entries, err := ledgerTable(c, c.Application).Range(ctx, cluster.Stable)
	if err != nil || entries.End == 0 {
		return nil, err
	}
	g, err := readLedger(ctx, c, entries, math.MaxInt64)
	ranges, rangesErr := letterRanges(ctx, c, cluster.Stable)
	if err := cmp.Or(err, rangesErr); err != nil {
		return nil, err
	}
	replayed := make(map[string][]string) // IDs, by input
	for _, in := range ranges {
		err := c.Read(ctx, in, func(r changelog.Record) error {
			l := parse(in, r)
			m, isSettled := g.settled[l.at]
			if isSettled && !m.IsDismissed && selects(l.Node, l.failed(false)) {
				replayed[l.topic] = append(replayed[l.topic], l.ID)
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	unread := func(topic string, partition int32) (from, end int64) { return next(topic, partition), math.MaxInt64 }
	for _, topic := range slices.Sorted(maps.Keys(replayed)) {
		ids, err := unreadCopies(ctx, c, topic, setOf(replayed[topic]), unread)
		if err != nil {
			return nil, err
		}
		found = append(found, ids...)
	}
	return found, nil
}
