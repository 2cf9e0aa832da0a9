package dlq

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/tools/backfilled"
)

// UnreadReplays knows the records whose replayed copies the application has yet to read from users'
// topics. It leaves out the copies that are sure to be late.
type UnreadReplays struct {
	ledgerEnd int64
	originals []backfilled.Record
}

// Originals returns the records that Update has found, without keys and values.
func (u *UnreadReplays) Originals() []backfilled.Record { return u.originals }

// Update looks for the records that selects accepts. next returns a committed offset. It reads
// nothing unless a letter was settled since the last call, so it can be repeated during a pause.
func (u *UnreadReplays) Update(ctx context.Context, c *admin.Client, catalog *text.Catalog,
	selects func(node string, r backfilled.Record) bool, next func(topic string, partition int32) int64) error {
	entries, err := c.Ledger(c.Application).Range(ctx, cluster.Stable)
	if err != nil || entries.End == u.ledgerEnd {
		return err
	}
	g, err := readLedger(ctx, c, entries, math.MaxInt64)
	ranges, rangesErr := letterRanges(ctx, c, cluster.Stable)
	f, forecastErr := newForecast(ctx, c, catalog)
	if err := cmp.Or(err, rangesErr, forecastErr); err != nil {
		return err
	}
	replayed := make(map[string][]string) // IDs, by input
	byID := make(map[string]backfilled.Record)
	for _, in := range ranges {
		err := c.Read(ctx, in, func(r changelog.Record) error {
			l := parse(in, r)
			m, isSettled := g.settled[l.at]
			original := l.failed(false)
			original.Key, original.Value = nil, nil
			if isSettled && !m.IsDismissed && selects(l.Node, original) && !f.isLate(l) {
				replayed[l.topic], byID[l.ID] = append(replayed[l.topic], l.ID), original
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	unread := func(topic string, partition int32) (from, end int64) { return next(topic, partition), math.MaxInt64 }
	var originals []backfilled.Record
	for _, topic := range slices.Sorted(maps.Keys(replayed)) {
		ids, err := unreadCopies(ctx, c, topic, setOf(replayed[topic]), unread)
		if err != nil {
			return err
		}
		for _, id := range ids {
			originals = append(originals, byID[id])
		}
	}
	u.ledgerEnd, u.originals = entries.End, originals
	return nil
}

// isLate reports whether a replay is sure to be dropped after it has passed the failed node.
func (f *forecast) isLate(l *Letter) bool {
	r := f.routeOf(l, false)
	return r.failed != nil && f.warn(l, r)
}
