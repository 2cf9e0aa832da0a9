package sqlsink

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/notice"
)

// Compaction keeps a tombstone for at least delete.retention.ms. So a sink can have missed one only
// if an offset is gone, and it has been behind for longer than that. The times of records cannot
// tell the latter: they are event times.

// gap is an offset at which a tombstone may have been missed, and when that was found, in Unix ms.
type gap struct {
	Offset int64 `json:"offset"`
	At     int64 `json:"at"`
}

// gapLasts is how long the notice stays: nothing shows when somebody has mended the table.
const gapLasts = 24 * time.Hour

func (g gap) isRecent() bool { return time.Since(time.UnixMilli(g.At)) < gapLasts }

// checkGaps looks at the offsets that records leave out.
func (p *partition) checkGaps(ctx context.Context, cl *kgo.Client, records []*kgo.Record) error {
	next := max(p.at.next, p.emptyUntil)
	for _, r := range records {
		if r.Offset > next && p.mayMissDeletes(ctx, cl) {
			isGone, _, err := p.isCompacted(ctx, cl, next)
			if err != nil {
				return p.ofKafka(err)
			}
			if isGone {
				p.foundGap(ctx, cl, next)
			}
		}
		next = r.Offset + 1
	}
	return nil
}

// checkTail is for a partition that has given no record, although it ended at end before the poll.
// Compaction may have removed its last records, which then are no lag.
func (p *partition) checkTail(ctx context.Context, cl *kgo.Client, end int64) {
	next := max(p.at.next, p.emptyUntil)
	if next >= end {
		return
	}
	if isGone, until, _ := p.isCompacted(ctx, cl, next); isGone { // after an error, the next poll tries again
		if p.mayMissDeletes(ctx, cl) {
			p.foundGap(ctx, cl, next)
		}
		p.emptyUntil = min(until, end)
		p.progress.move(p.emptyUntil, 0)
	}
}

// foundGap publishes the gap before the offset passes it, so that the notice outlives a crash.
func (p *partition) foundGap(ctx context.Context, cl *kgo.Client, offset int64) {
	p.gap = gap{offset, time.Now().UnixMilli()}
	p.reportGap()
	p.publish(ctx, cl)
}

func (p *partition) reportGap() {
	c := concern{p.index, fmt.Sprintf("deletes of %s/%d", p.topic, p.index)}
	if !p.gap.isRecent() {
		p.end(c)
		return
	}
	p.warn(c, notice.SinkRows, fmt.Sprintf("compaction has removed records from offset %d on before they were written, "+
		"and they may have been older than delete.retention.ms; so the table may keep rows that were deleted",
		p.gap.Offset), "compare the table with the topic, or write the topic to a new table under another "+
		"Config.Name; raise delete.retention.ms; this notice ends after a day")
}

// mayMissDeletes reports whether a gap would be news, and may hide a tombstone.
//
// If the group's offsets are lost, the notice can be a false alarm. Without the ACL
// DESCRIBE_CONFIGS, it can be wrong either way: see deleteRetention.
func (p *partition) mayMissDeletes(ctx context.Context, cl *kgo.Client) bool {
	if !p.takesTombstones || p.gap.isRecent() {
		return false
	}
	if time.Since(p.retentionAt) > time.Minute {
		p.retention, p.mayCompact = p.deleteRetention(ctx, cl)
		p.retentionAt = time.Now()
	}
	caughtUp := p.progress.lastCaughtUp()
	return p.mayCompact && (caughtUp.IsZero() || time.Since(caughtUp).Milliseconds() > p.retention)
}

// deleteRetention returns delete.retention.ms, and whether the topic is compacted. If the brokers
// do not tell, it may be, with Kafka's default.
func (p *partition) deleteRetention(ctx context.Context, cl *kgo.Client) (retention int64, mayCompact bool) {
	ctx, cancel := context.WithTimeout(ctx, checkEvery)
	defer cancel()
	retention, _ = cluster.DeleteRetention(ctx, cl, p.topic)
	return retention, retention != cluster.NotCompacted
}

// isCompacted reports whether compaction has removed an offset that the client has passed over. The
// client also passes over aborted records, so this asks for the batch itself. There is no record
// from offset to until.
func (p *partition) isCompacted(ctx context.Context, cl *kgo.Client, offset int64) (is bool, until int64, _ error) {
	ctx, cancel := context.WithTimeout(ctx, 2*checkEvery)
	defer cancel()
	topic, err := p.describe(ctx, cl)
	if err != nil {
		return false, 0, err
	}
	i := slices.IndexFunc(topic.Partitions, func(x kmsg.MetadataResponseTopicPartition) bool {
		return x.Partition == p.index && x.Leader >= 0
	})
	if i < 0 {
		return false, 0, kerr.LeaderNotAvailable
	}
	from := changelog.Range{Topic: p.topic, ID: topic.TopicID, Partition: p.index, From: offset}
	got, err := cluster.FetchBatches(ctx, cl.Broker(int(topic.Partitions[i].Leader)), from, 1)
	if err != nil {
		return false, 0, err
	}
	if len(got.RecordBatches) == 0 {
		return got.HighWatermark > offset, got.HighWatermark, nil
	}
	var b kmsg.RecordBatch
	if err := b.ReadFrom(got.RecordBatches); err != nil || b.Magic < 2 { // older formats have no counts
		return true, offset, nil
	}
	if until = max(offset, b.FirstOffset); b.NumRecords == 0 {
		until = b.FirstOffset + int64(b.LastOffsetDelta) + 1
	}
	return cluster.LacksRecords(&b, offset), until, nil
}
