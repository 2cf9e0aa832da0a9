package cluster

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/notice"
)

// forever is the age of records that nothing removes, in ms.
const forever = math.MaxInt64

// longEnough stands for forever in advice. It is about ten years, in ms.
const longEnough = 3650 * 24 * 60 * 60 * 1000

// lifetimes says from which age on the brokers may remove the records of a topic, in ms.
type lifetimes struct {
	retention  int64
	compaction int64 // for a record whose key has a newer one
}

func lifetimesOf(s Settings) lifetimes {
	l := lifetimes{forever, forever}
	if ms := s.RetentionMs.Or(-1); ms >= 0 && !s.OnlyCompacts() {
		l.retention = ms
	}
	if s.Compacts {
		l.compaction = s.CompactionLagMs.Or(0)
	}
	return l
}

// shortHistories returns a notice for each joined table that compaction may rob of rows which the
// retained records of its stream need. Nothing is wrong until these are read again or late, so the
// notice fires no alert.
func (c *Cluster) shortHistories() (all []notice.Notice) {
	for _, joined := range c.Resolved().JoinedTopics() {
		table, isKnown := c.Topics.lifetimesOf(joined.Table)
		stream, needed := "", int64(0)
		for _, name := range joined.Streams {
			if l, _ := c.Topics.lifetimesOf(name); min(l.retention, longEnough) > needed {
				stream, needed = name, min(l.retention, longEnough)
			}
		}
		if !isKnown || table.compaction >= needed {
			continue
		}
		all = append(all, notice.Notice{Kind: notice.LostVersions, Subject: "compaction of " + joined.Table, IsSlight: true,
			Problem: fmt.Sprintf("the brokers may remove old rows after %v, sooner than the records of %s that are joined "+
				"with them; after a downtime or in a replay, a record can then find no row, or a wrong one",
				time.Duration(table.compaction)*time.Millisecond, stream),
			Remedy: c.KeepHistory(joined.Table, stream)})
	}
	return all
}

// KeepHistory returns the step after which compaction spares the rows that a stream needs.
func (c *Cluster) KeepHistory(table, stream string) string {
	l, _ := c.Topics.lifetimesOf(stream)
	return fmt.Sprintf("keep the table's history for as long as the stream: kafka-configs.sh --bootstrap-server "+
		"BROKER:9092 --alter --entity-type topics --entity-name %s --add-config min.compaction.lag.ms=%d",
		table, min(l.retention, longEnough))
}

// NeedsCompactedRows returns a stream with a record that may need a row which compaction has
// removed from a range of a table, and the timestamp of that record. stream is empty if there is
// none. No record before since counts.
func (c *Cluster) NeedsCompactedRows(
	ctx context.Context, table changelog.Range, streams []string, since int64,
) (stream string, at int64, err error) {
	l, isKnown := c.Topics.lifetimesOf(table.Topic)
	if !isKnown || l.compaction == forever {
		return "", 0, nil
	}
	// A row was valid until the record that has replaced it, which was old enough for compaction.
	at = time.Now().UnixMilli() - l.compaction
	first := List(ctx, c.Client, Bound(max(since, 1)), streams...)
	if err := first.Err(); err != nil {
		return "", 0, err
	}
	for _, topic := range streams {
		for _, p := range first.Partitions(topic) {
			if t := first.timestampAt(topic, p); t >= since && t < at {
				stream, at = topic, t
			}
		}
	}
	if stream == "" {
		return "", 0, nil
	}
	later := List(ctx, c.Client, Bound(at+1), table.Topic)
	if _, err := later.At(table.Topic, table.Partition); err != nil {
		return "", 0, err
	}
	if later.timestampAt(table.Topic, table.Partition) <= at {
		return "", 0, nil
	}
	was, err := c.WasCompacted(ctx, table)
	if was {
		return stream, at, nil
	}
	if IsOutOfRange(err) { // retention has removed the range
		err = nil
	}
	return "", 0, err
}

func (t *Topics) lifetimesOf(topic string) (l lifetimes, isKnown bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	l, isKnown = t.lifetimes[topic]
	return l, isKnown
}
