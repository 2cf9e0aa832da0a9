package backfill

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
)

// idSuffix has the form of a process and a worker, so instances take an open transaction for that
// of a dead member.
const idSuffix = "-0000000000000000-0"

const abortWithin = 5 * time.Second

// transaction is a producer for one transaction.
type transaction struct {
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

// openTransaction fences all earlier backfills of the application.
func openTransaction(ctx context.Context, c *admin.Client, o Options) (_ *transaction, err error) {
	t := &transaction{c: c, id: c.Application + idSuffix, batches: c.Batches()}
	if t.batches.HasRequestLimit() {
		t.batches.AdmitAll()
	}
	// With these versions, the client and the requests below speak transaction.version 1, which all
	// brokers accept.
	t.client, err = kgo.NewClient(append(t.batches.Options(c.Options("backfill")), kgo.MaxVersions(kversion.V3_7_0()),
		kgo.TransactionalID(t.id), kgo.TransactionTimeout(o.transactionTimeout()),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MaxBufferedRecords(50_000), kgo.MaxBufferedBytes(int(max(o.Memory/16, 16<<20))))...)
	if err != nil {
		return nil, err
	}
	t.unwatch = context.AfterFunc(ctx, t.client.Close) // records that were sent once ignore their context
	err = t.request(ctx, "get a producer id", func() (err error) {
		t.producer, t.epoch, err = t.client.ProducerID(ctx)
		return err
	})
	if err != nil {
		t.close(ctx)
		return nil, err
	}
	return t, nil
}

func (t *transaction) request(ctx context.Context, what string, send func() error) error {
	mayPass := func(err error) bool { return cluster.IsTemporary(err) || errors.Is(err, kerr.ConcurrentTransactions) }
	err := retry.Policy{If: mayPass, Pause: 20 * time.Millisecond, Within: time.Minute}.Do(ctx, send)
	return t.explain(what, err)
}

func (t *transaction) explain(what string, err error) error {
	var hint string
	switch {
	case err == nil:
		return nil
	case errors.Is(err, kerr.ProducerFenced), errors.Is(err, kerr.InvalidProducerEpoch):
		hint = "; a task that opened, or another backfill, has aborted it"
	case errors.Is(err, kerr.InvalidTransactionTimeout):
		hint = "; give a shorter --max-pause"
	case cluster.IsDenied(err):
		hint = "; grant the ACLs of commands that write, which `topics` lists"
	}
	return fmt.Errorf("transaction %s: %s: %w%s", t.id, what, err, hint)
}

// begin puts offsets into the transaction. Their tasks then cannot open until it has ended.
func (t *transaction) begin(ctx context.Context, offsets []cluster.Offset) error {
	err := t.client.BeginTransaction()
	if err != nil {
		return t.explain("begin", err)
	}
	t.isOpen = true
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

func (t *transaction) addOffsets(ctx context.Context, offsets []cluster.Offset) error {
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

// send copies a record. Its error may be that of an earlier one.
func (t *transaction) send(ctx context.Context, topic string, r row) error {
	out := &kgo.Record{Topic: topic, Partition: r.partition, Key: bytes.Clone(r.Key), Value: bytes.Clone(r.Value)}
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

func (t *transaction) acknowledged(r *kgo.Record, err error) {
	if err != nil {
		t.failed.CompareAndSwap(nil, new(t.explain(fmt.Sprintf("write to %s/%d", r.Topic, r.Partition), err)))
	}
}

func (t *transaction) err() error {
	if err := t.failed.Load(); err != nil {
		return *err
	}
	return nil
}

func (t *transaction) flush(ctx context.Context) error { return cmp.Or(t.client.Flush(ctx), t.err()) }

// end sends the request itself, since the client skips it for a transaction without records.
func (t *transaction) end(ctx context.Context, commits bool) error {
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

// close aborts an open transaction. If that fails, the next task that opens does it.
func (t *transaction) close(ctx context.Context) {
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
