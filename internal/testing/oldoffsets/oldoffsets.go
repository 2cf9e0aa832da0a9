// Package oldoffsets imitates a group coordinator that answers with old offsets, for its own tests
// of whole applications, the simulator and the chaos runs.
package oldoffsets

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// Overtaken returns those of some earlier offsets whose tasks have changed their state since. The
// guarantee covers only these tasks. opts say how to reach the brokers.
func Overtaken(ctx context.Context, earlier kadm.OffsetResponses,
	opts ...kgo.Opt) (all []kadm.OffsetResponse, _ error) {
	admin, err := kadm.NewOptClient(opts...)
	if err != nil {
		return nil, err
	}
	defer admin.Close()
	reader, err := changelog.NewReader(changelog.Config{Opts: opts})
	if err != nil {
		return nil, err
	}
	defer reader.Close()
	topics, err := admin.ListTopics(ctx)
	if err != nil {
		return nil, err
	}
	var overtaken []kadm.OffsetResponse
	changed := make(map[changelog.Range]bool) // so that each changelog is read once
	for _, o := range earlier.Sorted() {
		m, hasChanged := decode(o.Metadata), false
		for _, t := range topics.Sorted() {
			from, ok := m.Position(meta.PositionKey(t.Topic, t.ID))
			if !ok || hasChanged {
				continue
			}
			position := changelog.Range{Topic: t.Topic, Partition: o.Partition, From: from}
			if known, wasRead := changed[position]; wasRead {
				hasChanged = known
				continue
			}
			start, end, err := reader.End(ctx, t.Topic, o.Partition)
			if err != nil {
				return nil, err
			}
			rest := changelog.Range{Topic: t.Topic, Partition: o.Partition, From: max(from, start), End: end}
			_, err = reader.Restore(ctx, rest, func([]changelog.Record) error { hasChanged = true; return nil }, nil)
			if err != nil {
				return nil, err
			}
			changed[position] = hasChanged
		}
		if hasChanged {
			overtaken = append(overtaken, o)
		}
	}
	// A coordinator applies a transaction as a whole, so all inputs of a task are old or none. The
	// topics of a pattern have no positions of their own.
	for _, o := range earlier.Sorted() {
		isOfItsTask := func(other kadm.OffsetResponse) bool {
			return other.Partition == o.Partition && AreOfOneTask(other.Metadata, o.Metadata)
		}
		if topics.Has(o.Topic) && slices.ContainsFunc(overtaken, isOfItsTask) {
			o.TopicID = topics[o.Topic].ID
			all = append(all, o)
		}
	}
	return all, nil
}

// AreOfOneTask reports whether the metadata of two offsets with the same partition number is from
// one task.
func AreOfOneTask(a, b string) bool {
	others := decode(b).Inputs
	return slices.ContainsFunc(decode(a).Inputs, func(input uint32) bool { return slices.Contains(others, input) })
}

func decode(metadata string) meta.Meta {
	m, _ := meta.DecodeMeta(exactlyonce.SplitMetadata(metadata)) // other metadata has neither positions nor inputs
	return m
}

// Commit overwrites offsets. It uses a transaction, since a group with members takes no other
// commit from outside.
func Commit(ctx context.Context, group string, offsets []kadm.OffsetResponse, opts ...kgo.Opt) error {
	id := "old-offsets-" + group
	client, err := kgo.NewClient(append(slices.Clip(opts), kgo.TransactionalID(id), kgo.MaxVersions(kversion.V3_7_0()))...)
	if err != nil {
		return err
	}
	defer client.Close()
	producer, epoch, err := client.ProducerID(ctx)
	if err != nil {
		return err
	}
	add := kmsg.AddOffsetsToTxnRequest{TransactionalID: id, ProducerID: producer, ProducerEpoch: epoch, Group: group}
	added, err := add.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	code := added.ErrorCode
	for _, o := range offsets {
		commit := kmsg.TxnOffsetCommitRequest{TransactionalID: id, ProducerID: producer, ProducerEpoch: epoch,
			Group: group, Generation: -1, Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: o.Topic,
				Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{
					{Partition: o.Partition, Offset: o.At, LeaderEpoch: o.LeaderEpoch, Metadata: &o.Metadata}}}}}
		committed, err := commit.RequestWith(ctx, client)
		if err != nil {
			return err
		}
		code = cmp.Or(code, committed.Topics[0].Partitions[0].ErrorCode)
	}
	end := kmsg.EndTxnRequest{TransactionalID: id, ProducerID: producer, ProducerEpoch: epoch, Commit: code == 0}
	ended, err := end.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(cmp.Or(code, ended.ErrorCode))
}
