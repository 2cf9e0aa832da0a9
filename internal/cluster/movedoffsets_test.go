//go:build scenarios

package cluster

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// If a partition without an answer counted as empty, its store would be taken for a new one.
func TestPartitionWithoutAnswerIsNotEmpty(t *testing.T) {
	const log = "app-counts-changelog"
	asksFor := func(timestamp int64) func(kmsg.Request) bool {
		return func(r kmsg.Request) bool {
			return r.(*kmsg.ListOffsetsRequest).Topics[0].Partitions[0].Timestamp == timestamp
		}
	}
	for name, fault := range map[string]kfake.Fault{
		"no leader, and the start is asked for": {Keys: []kmsg.Key{kmsg.ListOffsets}, When: asksFor(-2), Err: kerr.NotLeaderForPartition},
		"no leader, and the end is asked for":   {Keys: []kmsg.Key{kmsg.ListOffsets}, When: asksFor(-1), Err: kerr.NotLeaderForPartition},
		"a failing disk":                        {Keys: []kmsg.Key{kmsg.ListOffsets}, When: asksFor(-1), Err: kerr.KafkaStorageError},
		"an unknown error":                      {Keys: []kmsg.Key{kmsg.ListOffsets}, When: asksFor(-1), Err: kerr.UnknownServerError},
		"the leader does not know the topic":    {Keys: []kmsg.Key{kmsg.ListOffsets}, Err: kerr.UnknownTopicOrPartition},
		"a new broker does not know the topic":  {Keys: []kmsg.Key{kmsg.Metadata}, Err: kerr.UnknownTopicOrPartition},
		"the leader is being elected":           {Keys: []kmsg.Key{kmsg.Metadata}, Err: kerr.LeaderNotAvailable},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, fake := openVirtual(t)
				r := &kgo.Record{Topic: log, Key: []byte("a"), Value: []byte("b")}
				if err := c.Client.ProduceSync(t.Context(), r).FirstErr(); err != nil {
					t.Fatal(err)
				}
				o, err := c.Offsets(t.Context(), false)
				if err != nil {
					t.Fatal(err)
				}
				fault.Topic, fault.Count = log, -1
				cut := fake.Fault(fault)
				synctest.Sleep(time.Second) // the client forgets its metadata
				want := fault.Err
				if IsGone(want) { // the metadata has the topic
					want = kerr.LeaderNotAvailable
				}
				if found, err := o.HasRecords(t.Context(), log, []int32{r.Partition}); !errors.Is(err, want) || !IsTemporary(err) {
					t.Errorf("got %v, %v; want the error %v, which passes", found, err, want)
				}
				cut.Remove()
				synctest.Sleep(time.Second)
				if found, err := o.HasRecords(t.Context(), log, []int32{r.Partition}); !found || err != nil {
					t.Errorf("got %v, %v afterwards; want the record", found, err)
				}
			})
		})
	}
}

func TestEndsOfTopicsThatDoNotExistAreLeftOut(t *testing.T) {
	c := open(t)
	o, err := c.Offsets(t.Context(), false)
	if err != nil {
		t.Fatal(err)
	}
	got, err := o.endsOf(t.Context(), []string{"app-counts-changelog", "app-gone-changelog"})
	if err != nil {
		t.Fatal(err)
	}
	for what, offsets := range map[string]Listing{"starts": got.start, "ends": got.end} {
		if len(offsets.Partitions("app-gone-changelog")) > 0 || len(offsets.Partitions("app-counts-changelog")) != 2 {
			t.Errorf("the %s are %v", what, offsets)
		}
	}
}
