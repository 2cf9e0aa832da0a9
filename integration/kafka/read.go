package kafka

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/integration/wait"
)

// Poll passes the records that a client consumes to take, until isDone. It asks isDone before each
// fetch, so take also sees surplus records of the last one. Any error of a fetch ends it.
func Poll(ctx context.Context, cl *kgo.Client, isDone func() bool, take func(*kgo.Record)) error {
	for !isDone() {
		fetches := cl.PollFetches(ctx)
		// The client has moved past these records, even if another partition has an error.
		fetches.EachRecord(take)
		if err := fetches.Err(); err != nil {
			return err
		}
	}
	return nil
}

// PollThroughErrors is Poll for a time in which brokers fail or topics are missing. It fails only
// when ctx ends or the client is closed, and then also reports the previous error of a fetch.
func PollThroughErrors(ctx context.Context, cl *kgo.Client, isDone func() bool, take func(*kgo.Record)) error {
	var previous error
	for {
		err := Poll(ctx, cl, isDone, take)
		if err == nil {
			return nil
		}
		if ctx.Err() != nil || errors.Is(err, kgo.ErrClientClosed) {
			return errors.Join(err, previous)
		}
		previous = err
	}
}

// ReadAtLeast polls until it has n records or more. With an error, it returns those that it has.
func ReadAtLeast(ctx context.Context, cl *kgo.Client, n int) ([]*kgo.Record, error) {
	var records []*kgo.Record
	err := Poll(ctx, cl, func() bool { return len(records) >= n }, func(r *kgo.Record) { records = append(records, r) })
	if err != nil {
		return records, fmt.Errorf("read %d of %d records of %v: %w", len(records), n, cl.GetConsumeTopics(), err)
	}
	return records, nil
}

// ReadAll passes on all committed records of a topic, in order for each partition. It waits for the
// end of transactions that are open. An error of take ends it.
func ReadAll(ctx context.Context, seeds []string, topic string, take func(*kgo.Record) error) error {
	from, left, err := bounds(ctx, seeds, topic)
	if err != nil || len(left) == 0 {
		return err
	}
	// The last offset may be the marker of a transaction, so the reader keeps those.
	reader, err := kgo.NewClient(kgo.SeedBrokers(seeds...),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: from}),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(), kgo.FetchMaxWait(100*time.Millisecond))
	if err != nil {
		return err
	}
	defer reader.Close()
	var refused error
	err = Poll(ctx, reader, func() bool { return len(left) == 0 || refused != nil }, func(r *kgo.Record) {
		if r.Offset+1 >= left[r.Partition] {
			delete(left, r.Partition)
		}
		if r.Attrs.IsControl() || refused != nil {
			return
		}
		if err := take(r); err != nil {
			refused = fmt.Errorf("%s/%d@%d: %w", r.Topic, r.Partition, r.Offset, err)
		}
	})
	if err != nil {
		return errors.Join(refused, fmt.Errorf("read %s: %w", topic, err))
	}
	return refused
}

// bounds returns the start and the end of each partition that is not empty.
func bounds(ctx context.Context, seeds []string, topic string) (map[int32]kgo.Offset, map[int32]int64, error) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(seeds...))
	if err != nil {
		return nil, nil, err
	}
	defer cl.Close()
	adm := kadm.NewClient(cl)
	starts, err := offsets(ctx, adm.ListStartOffsets, topic)
	if err != nil {
		return nil, nil, err
	}
	// Use the high watermark, not the last stable offset. The open transaction of a killed instance
	// hides committed records until it times out.
	ends, err := offsets(ctx, adm.ListEndOffsets, topic)
	if err != nil {
		return nil, nil, err
	}
	from, to := make(map[int32]kgo.Offset), make(map[int32]int64)
	ends.Each(func(end kadm.ListedOffset) {
		if start, _ := starts.Lookup(topic, end.Partition); start.Offset < end.Offset {
			from[end.Partition], to[end.Partition] = kgo.NewOffset().At(start.Offset), end.Offset
		}
	})
	return from, to, nil
}

// offsets asks for offsets of a topic until all brokers answer. Another job on the same cluster may
// have stopped one of them.
func offsets(ctx context.Context, list func(context.Context, ...string) (kadm.ListedOffsets, error),
	topic string) (listed kadm.ListedOffsets, err error) {
	answered := wait.For{What: "the offsets of " + topic, Limit: 5 * time.Minute, Every: time.Second}
	err = answered.Until(ctx, func() (err error) {
		listed, err = list(ctx, topic)
		return errors.Join(err, listed.Error())
	})
	return listed, err
}
