package sqlsink

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// maxBatch is the most records in one transaction.
const maxBatch = 512

// partition copies one partition. After any error it begins again with what the database says. That
// also settles a commit whose outcome is unknown.
type partition struct {
	*member
	group *kgo.Client
	index int32

	at        position // as last read or written
	limit     int      // of records in a transaction
	failures  int      // at this position
	published time.Time

	knowsDialect, isPostgres bool
}

// errAgain says to begin again at once.
var errAgain = errors.New("the offset must be read again")

func (p *partition) start(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer p.report(p.index, nil)
		for err := p.follow(ctx); ctx.Err() == nil; err = p.follow(ctx) {
			p.cfg.Log.Debug("a SQL sink begins again", "sink", p.name, "partition", p.index, "error", err)
			if errors.Is(err, errAgain) {
				continue
			}
			if p.failures++; p.failures > 1 { // the first may be a deadlock, or a stale connection
				p.report(p.index, err)
			}
			retry.Sleep(ctx, min(50*time.Millisecond<<min(p.failures, 10), checkEvery))
		}
	}()
	return func() {
		cancel()
		<-done
	}
}

// follow copies records until something fails.
func (p *partition) follow(ctx context.Context) error {
	cl, err := p.client(kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.KeepControlRecords()) // the offset must pass markers, or their deletion would look like a loss
	if err != nil {
		return p.ofKafka(err)
	}
	defer cl.Close()
	before := p.at
	if err := p.locate(ctx, cl); err != nil {
		return err
	}
	if p.at != before {
		p.failures = 0
	}
	cl.AddConsumePartitions(map[string]map[int32]kgo.Offset{p.topic: {p.index: kgo.NewOffset().At(p.at.next)}})
	for {
		p.publish(ctx, cl)
		records, err := p.poll(ctx, cl)
		for !p.mayWrite() && ctx.Err() == nil { // the records may be those of another version
			retry.Sleep(ctx, time.Second)
		}
		if was := p.at; err == nil && len(records) == 0 {
			if err = p.locate(ctx, cl); err == nil && p.at != was {
				err = errAgain
			}
		} else if err == nil {
			err = p.write(ctx, records)
		}
		if err != nil {
			return err
		}
		p.failures = 0
		p.report(p.index, nil)
	}
}

// publish copies the offset to the group now and then, for tools that watch lag. The group's client
// commits only what it has fetched itself.
func (p *partition) publish(ctx context.Context, cl *kgo.Client) {
	if time.Since(p.published) < checkEvery {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	req, t := kmsg.NewPtrOffsetCommitRequest(), kmsg.OffsetCommitRequestTopic{Topic: p.topic}
	_, _ = hex.Decode(t.TopicID[:], []byte(p.at.topicID)) // locate has compared it with the real one
	t.Partitions = []kmsg.OffsetCommitRequestTopicPartition{{Partition: p.index, Offset: p.at.next, LeaderEpoch: -1}}
	req.Group, req.Topics, p.published = p.groupName(), append(req.Topics, t), time.Now()
	req.MemberID, req.Generation = p.group.GroupMetadata()
	_, _ = req.RequestWith(ctx, cl) // the next one makes up for a failure
}

func (p *partition) poll(ctx context.Context, cl *kgo.Client) (_ []*kgo.Record, err error) {
	poll, cancel := context.WithTimeout(ctx, checkEvery)
	defer cancel()
	fetches := cl.PollRecords(poll, p.limit)
	if err = fetches.Err(); errors.Is(err, context.DeadlineExceeded) {
		err = ctx.Err()
	}
	if loss, ok := errors.AsType[*kgo.ErrDataLoss](err); ok {
		p.cfg.Log.Error("the brokers have lost records that a SQL sink has read; compare its table with the topic",
			"sink", p.name, "error", loss)
	}
	fetches.EachTopic(func(t kgo.FetchTopic) {
		if t.TopicID != [16]byte{} && idText(t.TopicID) != p.at.topicID {
			err = kerr.UnknownTopicID
		}
	})
	return fetches.Records(), p.ofKafka(err)
}

func idText(id [16]byte) string { return fmt.Sprintf("%x", id) }

// locate reads the position, and checks that the topic still has it.
func (p *partition) locate(ctx context.Context, cl *kgo.Client) error {
	id, err := p.topicID(ctx, cl)
	if err != nil {
		return p.ofKafka(err)
	}
	// In this order, the progress of another writer cannot look like a fault.
	first := position{topicID: idText(id)}
	if first.next, err = p.list(ctx, cl, cluster.First); err != nil {
		return err
	}
	if err := p.withTurn(ctx, func(ctx context.Context) error { return p.load(ctx, first) }); err != nil {
		return err
	}
	end, err := p.list(ctx, cl, cluster.Written)
	switch {
	case err != nil:
		return err
	case p.at.topicID != first.topicID:
		return problem{errors.New("the topic was created again, or is on another cluster, so its offset does not hold"),
			"to write the topic from its beginning, run: " + p.move(first)}
	case p.at.next < first.next:
		return problem{fmt.Errorf("offsets %d to %d were deleted before they were written", p.at.next, first.next-1),
			"raise retention.ms; to go on without these records, run: " + p.move(first)}
	case p.at.next > end:
		return problem{fmt.Errorf("the database is at offset %d, but the partition ends at %d", p.at.next, end),
			"check whether the brokers have lost records; to go on from the end, run: " + p.move(position{first.topicID, end})}
	}
	return nil
}

func (p *partition) list(ctx context.Context, cl *kgo.Client, b cluster.Bound) (int64, error) {
	offset, err := cluster.List(ctx, cl, b, p.topic).At(p.topic, p.index)
	return offset, p.ofKafka(err)
}
