//go:build scenarios

package cluster

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
)

// Only repartition topics that the topology does not read count, and only records after the
// committed offset.
func TestUnreadRecordsOfFormerRepartitionTopicsAreFound(t *testing.T) {
	c := open(t)
	if _, err := c.Admin.CreateTopic(t.Context(), 2, 1, nil, "app-old-repartition"); err != nil {
		t.Fatal(err)
	}
	for _, topic := range []string{"app-old-repartition", "app-old-repartition", "app-counts-repartition"} {
		r := &kgo.Record{Topic: topic, Key: []byte("a"), Value: []byte("b")}
		if err := c.Client.ProduceSync(t.Context(), r).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	ends, err := c.Admin.ListEndOffsets(t.Context(), "app-old-repartition")
	if err != nil {
		t.Fatal(err)
	}
	meta := meta.Meta{PartitionTime: 7, Parts: []meta.Part{{Name: 5, Since: -1, Left: -1}}}
	for before, want := range []int{0, 1, 1} { // how many records before the end are not read
		var offsets kadm.Offsets
		ends.Each(func(o kadm.ListedOffset) {
			offsets.Add(kadm.Offset{Topic: o.Topic, Partition: o.Partition, At: max(0, o.Offset-int64(before)), LeaderEpoch: -1,
				Metadata: meta.Encode()})
		})
		for _, topic := range []string{"app-counts-repartition", "app-deleted-repartition", "words"} {
			offsets.AddOffset(topic, 1, 0, -1)
		}
		if _, err := c.Admin.CommitOffsets(t.Context(), "app", offsets); err != nil {
			t.Fatal(err)
		}
		o, err := c.Offsets(t.Context(), false)
		if err != nil {
			t.Fatal(err)
		}
		got, err := o.Unread(t.Context())
		if err != nil || len(got) != want {
			t.Fatalf("with %d records to read: got %v, %v", before, got, err)
		}
		for _, u := range got {
			if u.Topic != "app-old-repartition" || u.Meta.PartitionTime != 7 || u.Meta.Part(5) == nil {
				t.Errorf("got %+v", u)
			}
		}
	}
}

// Another instance of the former version has processed the last record, and its transaction is
// about to end. Until then, the offset before is no reason to refuse the start.
func TestUnreadWaitsForOffsetsInATransaction(t *testing.T) {
	const former = "app-old-repartition"
	synctest.Test(t, func(t *testing.T) {
		c, fake := openVirtual(t, kfake.SeedTopics(1, former))
		if err := c.Client.ProduceSync(t.Context(), &kgo.Record{Topic: former, Value: []byte("b")}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		var offsets kadm.Offsets
		offsets.AddOffset(former, 0, 0, -1)
		if _, err := c.Admin.CommitOffsets(t.Context(), "app", offsets); err != nil {
			t.Fatal(err)
		}
		o, err := c.Offsets(t.Context(), false)
		if err != nil {
			t.Fatal(err)
		}

		end := commitInTransaction(t, c, former, fake.TopicInfo(former).TopicID)
		ended := make(chan error, 1)
		time.AfterFunc(time.Second, func() { ended <- end() })
		var got []upgrade.Unread
		err = c.Retry(t.Context(), "unread records", func() (err error) {
			got, err = o.Unread(t.Context())
			return err
		})
		if err != nil || len(got) > 0 {
			t.Errorf("got %v, %v; all records are processed", got, err)
		}
		if err := <-ended; err != nil {
			t.Fatal(err)
		}
	})
}

// commitInTransaction commits the offset 1 for partition 0 of a topic. The offset holds once end is
// called, which ends the transaction.
func commitInTransaction(t *testing.T, c *Cluster, topic string, id [16]byte) (end func() error) {
	t.Helper()
	cl, err := kgo.NewClient(append(c.Options("other"), kgo.TransactionalID("other"))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	if err := cl.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "totals", Value: []byte("1")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	producer, epoch, err := cl.ProducerID(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	add := kmsg.NewPtrAddOffsetsToTxnRequest()
	add.TransactionalID, add.Group, add.ProducerID, add.ProducerEpoch = "other", "app", producer, epoch
	if r, err := add.RequestWith(t.Context(), cl); err != nil || r.ErrorCode != 0 {
		t.Fatalf("add the group to the transaction: %+v, %v", r, err)
	}
	commit := kmsg.NewPtrTxnOffsetCommitRequest()
	commit.TransactionalID, commit.Group, commit.ProducerID, commit.ProducerEpoch = "other", "app", producer, epoch
	partition := kmsg.NewTxnOffsetCommitRequestTopicPartition()
	partition.Offset = 1
	commit.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: topic, TopicID: id,
		Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{partition}}}
	if r, err := commit.RequestWith(t.Context(), cl); err != nil || r.Topics[0].Partitions[0].ErrorCode != 0 {
		t.Fatalf("commit the offset: %+v, %v", r, err)
	}
	return func() error { return cl.EndTransaction(context.Background(), kgo.TryCommit) }
}
