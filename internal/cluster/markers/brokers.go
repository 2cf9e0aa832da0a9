// Package markers finds and repairs transaction markers that the brokers have lost.
//
// Kafka 4.3 and 4.4 complete a transaction without writing its marker to a partition that has no
// leader (KAFKA-20734). The transaction stays open there, and the producer's next marker decides
// about its records: aborted ones may be committed, and committed ones aborted.
//
// With transaction.version 2 each transaction has its own epoch. So a marker is lost if the
// coordinator is writing none, and a partition has an open transaction of an earlier epoch. An
// empty transaction with the same outcome brings the marker.
//
// The coordinator remembers only the last outcome. So a commit also includes each changelog whose
// last marker is unconfirmed. This relies on two orderings. Guard.Confirm asks the leaders after a
// record of the open transaction is acknowledged, which proves that the previous one is complete,
// whether the producer or a leader has added the partition. And Guard.Repeat adds the unconfirmed
// partitions before EndTxn, which fixes who gets a marker. Neither involves TxnOffsetCommit, so
// that request runs in between.
package markers

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/cluster/fetch"
	"github.com/kolkstreams/kolk/internal/notice"
)

// Brokers is the cluster that an application writes to.
type Brokers struct {
	Client *kgo.Client
	// Written returns the number of partitions of each topic that the application writes to.
	Written func() map[string]int32
	// Stable asks for the last stable offsets of topics.
	Stable func(ctx context.Context, topics []string) (at func(topic string, partition int32) (int64, error))
	// Notice sets a notice, or ends it if the problem is empty.
	Notice func(notice.Notice)
	Log    *slog.Logger
}

type partition struct {
	Topic string
	Index int32
}

func (p partition) String() string { return fmt.Sprintf("%s/%d", p.Topic, p.Index) }

func (b Brokers) partitions() (all []partition) {
	for topic, n := range b.Written() {
		for i := range n {
			all = append(all, partition{topic, i})
		}
	}
	return all
}

// firstAffected is the highest metadata.version that Kafka 4.3 supports.
const firstAffected = 30

// areAffected reports whether the brokers may lose markers, and can show it.
func (b Brokers) areAffected(ctx context.Context) (bool, error) {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "kolk", "1"
	resp, err := req.RequestWith(ctx, b.Client)
	if err != nil {
		return false, err
	}
	has := func(key int16) bool {
		return slices.ContainsFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == key })
	}
	isNew := slices.ContainsFunc(resp.SupportedFeatures, func(f kmsg.ApiVersionsResponseSupportedFeature) bool {
		return f.Name == "metadata.version" && f.MaxVersion >= firstAffected
	})
	hasEpochs := slices.ContainsFunc(resp.FinalizedFeatures, func(f kmsg.ApiVersionsResponseFinalizedFeature) bool {
		return f.Name == "transaction.version" && f.MaxVersionLevel >= 2
	})
	return isNew && hasEpochs && has(kmsg.DescribeProducers.Int16()) && has(kmsg.DescribeTransactions.Int16()), nil
}

type (
	// transaction is the coordinator's state of a transactional id.
	transaction = kmsg.DescribeTransactionsResponseTransactionState
	// producer is a partition's state of a producer.
	producer = kmsg.DescribeProducersResponseTopicPartitionActiveProducer
)

var errNoAnswer = errors.New("the broker has left it out of its response")

// transaction returns the state of a transactional id, or an error while markers are being written.
func (b Brokers) transaction(ctx context.Context, id string) (transaction, error) {
	req := kmsg.NewPtrDescribeTransactionsRequest()
	req.TransactionalIDs = []string{id}
	resp, err := req.RequestWith(ctx, b.Client)
	if err != nil {
		return transaction{}, err
	}
	if len(resp.TransactionStates) != 1 {
		return transaction{}, errNoAnswer
	}
	t := resp.TransactionStates[0]
	if strings.HasPrefix(t.State, "Prepare") {
		return t, kerr.ConcurrentTransactions
	}
	return t, kerr.ErrorForCode(t.ErrorCode)
}

// view is what the leader of a partition says.
type view struct {
	leader  int32
	topicID [16]byte
	open    []producer // those with an open transaction
	err     error
}

// views asks the leaders of partitions. The result lacks partitions that do not exist.
func (b Brokers) views(ctx context.Context, parts []partition) (map[partition]*view, error) {
	req, wanted := kmsg.NewPtrMetadataRequest(), make(map[partition]bool)
	for topic := range byTopic(parts) {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}
	for _, p := range parts {
		wanted[p] = true
	}
	if len(parts) == 0 { // the request would be for all topics
		return nil, nil
	}
	resp, err := req.RequestWith(ctx, b.Client)
	if err != nil {
		return nil, err
	}
	views, led := make(map[partition]*view), make(map[int32][]partition)
	for _, t := range resp.Topics {
		for _, found := range t.Partitions {
			switch p := (partition{*t.Topic, found.Partition}); {
			case !wanted[p]:
			case found.Leader < 0:
				views[p] = &view{err: kerr.LeaderNotAvailable}
			default:
				views[p] = &view{leader: found.Leader, topicID: t.TopicID, err: errNoAnswer}
				led[found.Leader] = append(led[found.Leader], p)
			}
		}
	}
	for leader, parts := range led {
		b.describeProducers(ctx, leader, parts, views)
	}
	return views, nil
}

func (b Brokers) describeProducers(ctx context.Context, leader int32, parts []partition, views map[partition]*view) {
	req := kmsg.NewPtrDescribeProducersRequest()
	for topic, indexes := range byTopic(parts) {
		req.Topics = append(req.Topics, kmsg.DescribeProducersRequestTopic{Topic: topic, Partitions: indexes})
	}
	resp, err := req.RequestWith(ctx, b.Client.Broker(int(leader)))
	if err != nil {
		for _, p := range parts {
			views[p].err = err
		}
		return
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if v := views[partition{t.Topic, p.Partition}]; v != nil {
				v.err = kerr.ErrorForCode(p.ErrorCode)
				v.open = slices.DeleteFunc(p.ActiveProducers, func(p producer) bool { return p.CurrentTxnStartOffset < 0 })
			}
		}
	}
}

// The isolation levels of a fetch.
const readUncommitted, readCommitted = false, true

func (b Brokers) fetchBatch(ctx context.Context, p partition, v *view, offset int64, readsCommitted bool) (
	*kmsg.FetchResponseTopicPartition, error) {
	const oneBatch = 1
	got, err := fetch.Send(ctx, b.Client.Broker(int(v.leader)), fetch.Request{Topic: p.Topic, TopicID: v.topicID,
		Partition: p.Index, Offset: offset, MaxBytes: oneBatch, ReadsCommitted: readsCommitted})
	if _, isCode := errors.AsType[*kerr.Error](err); isCode {
		// The code says nothing about the partition. If it ended the attempts, a known outcome would
		// count as unknown.
		return nil, fmt.Errorf("%w: %v", errNoAnswer, err)
	}
	return got, err
}

// isAborted reports whether readers skip a record. It returns an error while they cannot reach it.
func (b Brokers) isAborted(ctx context.Context, p partition, v *view, r record) (bool, error) {
	got, err := b.fetchBatch(ctx, p, v, r.Offset, readCommitted)
	if err != nil {
		return false, err
	}
	if got.ErrorCode == 0 && got.LastStableOffset <= r.Offset {
		return false, kerr.OffsetNotAvailable
	}
	// The record may be compacted away, or its offset may belong to another since the log was cut.
	has := func(level kgo.IsolationLevel) bool {
		read, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: r.Offset, IsolationLevel: level}, got,
			kgo.DefaultDecompressor(), nil)
		return len(read.Records) > 0 && recordOf(read.Records[0]) == r
	}
	return len(got.AbortedTransactions) > 0 && has(kgo.ReadUncommitted()) && !has(kgo.ReadCommitted()),
		kerr.ErrorForCode(got.ErrorCode)
}

func byTopic(parts []partition) map[string][]int32 {
	topics := make(map[string][]int32)
	for _, p := range parts {
		topics[p.Topic] = append(topics[p.Topic], p.Index)
	}
	return topics
}

// IsTemporary reports whether err may pass by waiting.
func IsTemporary(err error) bool {
	code, isCode := errors.AsType[*kerr.Error](err)
	return err != nil && !errors.Is(err, errLost) && (!isCode || code.Retriable || code == kerr.ConcurrentTransactions)
}

// patiently repeats a request until the context ends.
var patiently = retry.Policy{If: IsTemporary, Pause: 5 * time.Millisecond, MaxPause: 500 * time.Millisecond}
