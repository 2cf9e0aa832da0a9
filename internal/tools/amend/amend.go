// Package amend lets a command write records to the topics of a paused application.
package amend

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/engine"
)

const abortWithin = 5 * time.Second

// Transaction is a producer for one transaction.
type Transaction struct {
	c        *admin.Client
	client   *kgo.Client
	batches  *cluster.Batches
	id       string
	producer int64
	epoch    int16
	isOpen   bool
	failed   atomic.Pointer[error] // the first error of a record
	unwatch  func() bool
}

// Options configure a Transaction.
type Options struct {
	// ID is the transactional id. Without one, records are visible as soon as they are sent.
	ID      string
	Client  string // for cluster.Cluster.Options
	Timeout time.Duration
	Memory  int64
}

// Open fences all earlier transactions with the id. The producer works until ctx ends.
func Open(ctx context.Context, c *admin.Client, o Options) (_ *Transaction, err error) {
	t := &Transaction{c: c, id: o.ID, batches: c.Batches()}
	if t.batches.HasRequestLimit() {
		t.batches.AdmitAll()
	}
	// With these versions, the client and the requests below speak transaction.version 1, which all
	// brokers accept.
	opts := append(t.batches.Options(c.Options(o.Client)), kgo.MaxVersions(kversion.V3_7_0()),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MaxBufferedRecords(50_000), kgo.MaxBufferedBytes(int(max(o.Memory/16, 16<<20))))
	if t.id != "" {
		opts = append(opts, kgo.TransactionalID(t.id), kgo.TransactionTimeout(o.Timeout))
	}
	t.client, err = kgo.NewClient(opts...)
	if err != nil {
		return nil, err
	}
	t.unwatch = context.AfterFunc(ctx, t.client.Close) // records that were sent once ignore their context
	if t.id == "" {
		return t, nil
	}
	err = t.request(ctx, "get a producer id", func() (err error) {
		t.producer, t.epoch, err = t.client.ProducerID(ctx)
		return err
	})
	if err != nil {
		t.Close(ctx)
		return nil, err
	}
	return t, nil
}

func (t *Transaction) request(ctx context.Context, what string, send func() error) error {
	mayPass := func(err error) bool { return cluster.IsTemporary(err) || errors.Is(err, kerr.ConcurrentTransactions) }
	err := retry.Policy{If: mayPass, Pause: 20 * time.Millisecond, Within: time.Minute}.Do(ctx, send)
	return t.explain(what, err)
}

func (t *Transaction) explain(what string, err error) error {
	var hint string
	switch {
	case err == nil:
		return nil
	case errors.Is(err, kerr.ProducerFenced), errors.Is(err, kerr.InvalidProducerEpoch):
		hint = "; a task that opened, or another command, has aborted it"
	case errors.Is(err, kerr.InvalidTransactionTimeout):
		hint = "; give a shorter --max-pause"
	case cluster.IsDenied(err):
		hint = "; grant the ACLs of commands that write, which `topics` lists"
	}
	if t.id == "" {
		return fmt.Errorf("%s: %w%s", what, err, hint)
	}
	return fmt.Errorf("transaction %s: %s: %w%s", t.id, what, err, hint)
}

func (t *Transaction) begin() error {
	if t.isOpen || t.id == "" {
		return nil
	}
	err := t.client.BeginTransaction()
	t.isOpen = err == nil
	return t.explain("begin", err)
}

// AddOffsets puts offsets into the transaction. Their tasks then cannot open until it has ended.
func (t *Transaction) AddOffsets(ctx context.Context, offsets []cluster.Offset) error {
	err := t.begin()
	if err != nil {
		return err
	}
	add := kmsg.NewPtrAddOffsetsToTxnRequest()
	add.TransactionalID, add.Group, add.ProducerID, add.ProducerEpoch = t.id, t.c.Application, t.producer, t.epoch
	err = t.request(ctx, "add the group", func() error {
		resp, err := add.RequestWith(ctx, t.client)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
	for i := 0; i < len(offsets) && err == nil; i += offsetsAtOnce {
		some := offsets[i:min(i+offsetsAtOnce, len(offsets))]
		err = t.request(ctx, "add the offsets", func() error { return t.addOffsets(ctx, some) })
	}
	return err
}

// offsetsAtOnce keeps a request below the brokers' limit for a batch.
const offsetsAtOnce = 64

func (t *Transaction) addOffsets(ctx context.Context, offsets []cluster.Offset) error {
	req := kmsg.NewPtrTxnOffsetCommitRequest() // without a member, and with the generation -1
	req.TransactionalID, req.Group, req.ProducerID, req.ProducerEpoch = t.id, t.c.Application, t.producer, t.epoch
	byTopic := make(map[string][]kmsg.TxnOffsetCommitRequestTopicPartition)
	for _, o := range offsets {
		byTopic[o.Topic] = append(byTopic[o.Topic], kmsg.TxnOffsetCommitRequestTopicPartition{
			Partition: o.Partition, Offset: o.Next, LeaderEpoch: o.LeaderEpoch, Metadata: &o.Metadata})
	}
	for topic, partitions := range byTopic {
		req.Topics = append(req.Topics, kmsg.TxnOffsetCommitRequestTopic{Topic: topic, Partitions: partitions})
	}
	resp, err := req.RequestWith(ctx, t.client)
	if err != nil {
		return err
	}
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
		}
	}
	return err
}

// Send copies a record. Its error may be that of an earlier one.
func (t *Transaction) Send(ctx context.Context, topic string, partition int32, r engine.Record) error {
	if err := t.begin(); err != nil {
		return err
	}
	out := &kgo.Record{Topic: topic, Partition: partition, Key: bytes.Clone(r.Key), Value: bytes.Clone(r.Value)}
	if r.Time >= 0 {
		out.Timestamp = time.UnixMilli(r.Time)
	}
	for _, h := range r.Headers {
		out.Headers = append(out.Headers, kgo.RecordHeader{Key: h.Key, Value: bytes.Clone(h.Value)})
	}
	if t.batches.IsFull(out) {
		_ = t.client.Flush(ctx) // it fails only if ctx ends, and then so does the record
	}
	t.client.Produce(ctx, out, t.acknowledged)
	return t.err()
}

func (t *Transaction) acknowledged(r *kgo.Record, err error) {
	if err != nil {
		t.failed.CompareAndSwap(nil, new(t.explain(fmt.Sprintf("write to %s/%d", r.Topic, r.Partition), err)))
	}
}

func (t *Transaction) err() error {
	if err := t.failed.Load(); err != nil {
		return *err
	}
	return nil
}

// Flush waits until the brokers have all records.
func (t *Transaction) Flush(ctx context.Context) error { return cmp.Or(t.client.Flush(ctx), t.err()) }

// Commit makes what was flushed visible.
func (t *Transaction) Commit(ctx context.Context) error {
	if !t.isOpen {
		return nil
	}
	return t.end(ctx, true)
}

// end sends the request itself, since the client skips it for a transaction without records.
func (t *Transaction) end(ctx context.Context, commits bool) error {
	t.isOpen = false
	req := kmsg.NewPtrEndTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Commit = t.id, t.producer, t.epoch, commits
	return t.request(ctx, "end", func() error {
		resp, err := req.RequestWith(ctx, t.client)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
}

// Close aborts an open transaction. If that fails, the next Open does it, or the timeout.
func (t *Transaction) Close(ctx context.Context) {
	if !t.unwatch() {
		return
	}
	defer t.client.Close()
	ctx, cancel := context.WithTimeout(ctx, abortWithin)
	defer cancel()
	// A record that arrives after the marker would begin a transaction that never ends.
	if t.isOpen && t.client.AbortBufferedRecords(ctx) == nil {
		_ = t.end(ctx, false)
	}
}
