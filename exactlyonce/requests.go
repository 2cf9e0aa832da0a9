package exactlyonce

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// addPartitions adds the partitions that the participant will write to the transaction. The client
// would do this with the first batch of each partition. But if the broker is not ready yet, the
// client waits for its next metadata refresh.
func (d *Driver) addPartitions(ctx context.Context) error {
	parts := d.p.Partitions()
	if len(parts) == 0 {
		return nil
	}
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch = d.cfg.TransactionalID, d.producer.id, d.producer.epoch
	for _, p := range parts {
		t := kmsg.NewAddPartitionsToTxnRequestTopic()
		t.Topic, t.Partitions = p.Topic, p.Partitions
		req.Topics = append(req.Topics, t)
	}
	resp, err := req.RequestWith(ctx, d.cl)
	if err != nil {
		return fmt.Errorf("adding partitions to the transaction of %q: %w", d.cfg.TransactionalID, err)
	}
	var worst worstError
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode != kerr.OperationNotAttempted.Code { // the error is that of another partition
				worst.add(t.Topic, p.Partition, p.ErrorCode)
			}
		}
	}
	return worst.err("adding to the transaction")
}

func (d *Driver) addOffsets(ctx context.Context) error {
	req := kmsg.NewPtrAddOffsetsToTxnRequest()
	req.TransactionalID, req.Group = d.cfg.TransactionalID, d.cfg.Group
	req.ProducerID, req.ProducerEpoch = d.producer.id, d.producer.epoch
	resp, err := req.RequestWith(ctx, d.cl)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return fmt.Errorf("adding the offsets of group %q to the transaction: %w", d.cfg.Group, err)
	}
	return nil
}

func (d *Driver) commitTxnOffsets(ctx context.Context) error {
	id, epoch, err := d.cl.ProducerID(ctx)
	if err != nil {
		return fmt.Errorf("reading the producer id of %q: %w", d.cfg.TransactionalID, err)
	}
	if d.producer != (producer{id, epoch}) {
		return errProducerChanged
	}
	d.stampOffsets()
	req := kmsg.NewPtrTxnOffsetCommitRequest()
	req.TransactionalID, req.Group, req.ProducerID, req.ProducerEpoch = d.cfg.TransactionalID, d.cfg.Group, id, epoch
	req.MemberID, req.Generation = d.identity.Member, d.identity.Generation
	if d.cfg.InstanceID != "" {
		req.InstanceID = &d.cfg.InstanceID
	}
	for _, in := range d.byTopic() {
		t := kmsg.NewTxnOffsetCommitRequestTopic()
		t.Topic, t.TopicID = in[0].Topic, d.topicID(in[0].Topic)
		for _, o := range in {
			p := kmsg.NewTxnOffsetCommitRequestTopicPartition()
			p.Partition, p.Offset, p.LeaderEpoch, p.Metadata = o.Partition, o.Next, o.LeaderEpoch, &o.Metadata
			t.Partitions = append(t.Partitions, p)
		}
		req.Topics = append(req.Topics, t)
	}
	resp, err := req.RequestWith(ctx, d.cl)
	if err != nil {
		return fmt.Errorf("committing the offsets of group %q in the transaction: %w", d.cfg.Group, err)
	}
	var worst worstError
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			topic := d.topicName(t.Topic, t.TopicID)
			if d.hasVanished(topic, p.ErrorCode) {
				// An error without a code aborts. To go on would be wrong if only this broker lacks the topic.
				return fmt.Errorf("committing the offset of %s in the transaction: %v", topic, kerr.ErrorForCode(p.ErrorCode))
			}
			worst.add(topic, p.Partition, p.ErrorCode)
		}
	}
	return worst.complete("committing the offset in the transaction", len(d.offsets))
}

func (d *Driver) commitOffsets(ctx context.Context) error {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group, req.MemberID, req.Generation = d.cfg.Group, d.identity.Member, d.identity.Generation
	if d.cfg.InstanceID != "" {
		req.InstanceID = &d.cfg.InstanceID
	}
	for _, in := range d.byTopic() {
		t := kmsg.NewOffsetCommitRequestTopic()
		t.Topic, t.TopicID = in[0].Topic, d.topicID(in[0].Topic)
		for _, o := range in {
			p := kmsg.NewOffsetCommitRequestTopicPartition()
			p.Partition, p.Offset, p.LeaderEpoch, p.Metadata = o.Partition, o.Next, o.LeaderEpoch, &o.Metadata
			t.Partitions = append(t.Partitions, p)
		}
		req.Topics = append(req.Topics, t)
	}
	resp, err := req.RequestWith(ctx, d.cl)
	if err != nil {
		return fmt.Errorf("committing the offsets of group %q: %w", d.cfg.Group, err)
	}
	var worst worstError
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			topic := d.topicName(t.Topic, t.TopicID)
			if d.hasVanished(topic, p.ErrorCode) {
				p.ErrorCode = 0
			}
			worst.add(topic, p.Partition, p.ErrorCode)
		}
	}
	return worst.complete("committing the offset", len(d.offsets))
}

// byTopic returns the offsets of this cycle grouped by topic, as requests need them. The topics are
// in the order of their first offset.
func (d *Driver) byTopic() [][]*Offset {
	var groups [][]*Offset
	at := make(map[string]int)
	for i := range d.offsets {
		o := &d.offsets[i]
		n, known := at[o.Topic]
		if !known {
			n = len(groups)
			at[o.Topic] = n
			groups = append(groups, nil)
		}
		groups[n] = append(groups[n], o)
	}
	return groups
}

func (d *Driver) topicID(topic string) (id [16]byte) {
	if d.cfg.TopicID != nil {
		id = d.cfg.TopicID(topic)
		if d.topicNames == nil {
			d.topicNames = make(map[[16]byte]string)
		}
		d.topicNames[id] = topic // the topic may have another id when the answer comes
	}
	return id
}

// topicName returns the name of a topic in an answer. The newest versions of an answer only have
// the topic's id.
func (d *Driver) topicName(topic string, id [16]byte) string {
	if topic != "" {
		return topic
	}
	return d.topicNames[id]
}

// worstError keeps one error of a request for many partitions. An error that will not pass by
// waiting has precedence over one that will.
type worstError struct {
	code      *kerr.Error
	topic     string
	partition int32
	answered  int // number of partitions in the answer
}

func (w *worstError) add(topic string, partition int32, code int16) {
	w.answered++
	e, _ := kerr.ErrorForCode(code).(*kerr.Error)
	if e == nil || w.code != nil && (!isPassing(w.code) || isPassing(e)) {
		return
	}
	w.code, w.topic, w.partition = e, topic, partition
}

// isPassing reports whether an error passes by waiting. CONCURRENT_TRANSACTIONS does, although the
// protocol does not mark it as retriable.
func isPassing(e *kerr.Error) bool { return e.Retriable || e == kerr.ConcurrentTransactions }

func (w *worstError) err(doing string) error {
	if w.code == nil {
		return nil
	}
	return &PartitionError{Doing: doing, Topic: w.topic, Partition: w.partition, Err: w.code}
}

// complete returns the error, if there is one. It also returns an error if the answer has fewer
// partitions than the request.
func (w *worstError) complete(doing string, requested int) error {
	if w.code == nil && w.answered < requested {
		return fmt.Errorf("%s: the broker answered for %d of %d partitions", doing, w.answered, requested)
	}
	return w.err(doing)
}
