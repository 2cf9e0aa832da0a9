//go:build scenarios

package cluster

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

func TestBoundsDifferByDeletedRecordsAndOpenTransactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := openVirtual(t, kfake.SeedTopics(1, "one"))
		began := time.Now()
		for i := range 3 {
			r := &kgo.Record{Topic: "one", Timestamp: began.Add(time.Duration(i) * time.Second)}
			must(t, c.Client.ProduceSync(t.Context(), r).FirstErr())
		}
		_, err := c.Admin.DeleteRecords(t.Context(), kadm.OffsetsList{{Topic: "one", At: 1}}.Offsets())
		must(t, err)
		producer, err := kgo.NewClient(append(c.Options("other"), kgo.TransactionalID("other"))...)
		must(t, err)
		defer producer.Close()
		must(t, producer.BeginTransaction())
		must(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "one"}).FirstErr())
		for b, want := range map[Bound]int64{First: 1, Stable: 3, Written: 4, Bound(began.UnixMilli() + 1500): 2} {
			if got, err := List(t.Context(), c.Client, b, "one").At("one", 0); got != want || err != nil {
				t.Errorf("bound %d is at %d, %v; want %d", b, got, err, want)
			}
		}
	})
}

// It takes one request to learn that no record is late enough, and another to learn the end.
func TestStartAtATimeSkipsNoRecordThatArrivesDuringTheLookUp(t *testing.T) {
	at := time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC) // when virtual time begins
	old := at.Add(-time.Hour)
	for name, x := range map[string]struct {
		start     graph.Start
		arrivals  []time.Time // after one old record, while the broker has the request for the end
		later     []time.Time // while it has the request by time
		refusal   *kerr.Error // of the request by time
		isOmitted bool        // the response by time lacks the partition
		want      int64
	}{
		"At":            {start: graph.Start{At: at.UnixMilli()}, arrivals: []time.Time{at, old, at}, want: 1},
		"Ago":           {start: graph.Start{Back: 60_000}, arrivals: []time.Time{old, at, at}, want: 2},
		"only old":      {start: graph.Start{At: at.UnixMilli()}, arrivals: []time.Time{old, old}, want: 3},
		"after the end": {start: graph.Start{At: at.UnixMilli()}, later: []time.Time{old, at, at}, want: 2},
		"refused":       {start: graph.Start{At: at.UnixMilli()}, refusal: kerr.NotLeaderForPartition},
		"omitted":       {start: graph.Start{At: at.UnixMilli()}, refusal: kerr.OffsetNotAvailable, isOmitted: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, fake := openVirtual(t, kfake.SeedTopics(1, "one"))
				producer, err := kgo.NewClient(c.Options("other")...)
				must(t, err)
				defer producer.Close()
				write := func(times ...time.Time) {
					for _, at := range times {
						r := &kgo.Record{Topic: "one", Timestamp: at}
						err := producer.ProduceSync(t.Context(), r).FirstErr()
						if err != nil {
							t.Error(err)
						}
					}
				}
				write(old)
				var hasArrived bool
				fake.ControlKey(int16(kmsg.ListOffsets), func(req kmsg.Request) (kmsg.Response, error, bool) {
					isForEnd := req.(*kmsg.ListOffsetsRequest).Topics[0].Partitions[0].Timestamp == -1
					switch {
					case isForEnd && !hasArrived:
						hasArrived = true
						fake.KeepControl()
						fake.SleepControl(func() { write(x.arrivals...) })
					case !isForEnd && len(x.later) > 0:
						later := x.later
						x.later = nil
						fake.SleepControl(func() { write(later...) })
					case !isForEnd && hasArrived && x.refusal != nil:
						fake.KeepControl()
						resp := req.ResponseKind().(*kmsg.ListOffsetsResponse)
						resp.Topics = []kmsg.ListOffsetsResponseTopic{{Topic: "one",
							Partitions: []kmsg.ListOffsetsResponseTopicPartition{{ErrorCode: x.refusal.Code}}}}
						if x.isOmitted {
							resp.Topics = nil
						}
						return resp, nil, true
					}
					return nil, nil, false
				})
				got, err := c.Beginning(t.Context(), "one", 0, x.start)
				if x.refusal != nil {
					if !errors.Is(err, x.refusal) {
						t.Errorf("the input begins at %d, %v; want %v", got, err, x.refusal)
					}
				} else if got != x.want || err != nil {
					t.Errorf("the input begins at %d, %v; want %d", got, err, x.want)
				}
			})
		})
	}
}

func TestPartitionWithoutLeaderFailsOnlyThoseWhoNeedIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, fake := openVirtual(t)
		fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.ListOffsets}, Topic: "words", Partitions: []int32{1}, Count: -1,
			Err: kerr.NotLeaderForPartition})
		l := List(t.Context(), c.Client, Stable, "words", "totals", "gone")
		for _, x := range []struct {
			topic     string
			partition int32
			want      int64
			err       error
		}{
			{"words", 0, 0, nil}, {"totals", 2, 0, nil}, {"words", 1, -1, kerr.NotLeaderForPartition},
			{"words", 2, -1, kerr.UnknownTopicOrPartition}, {"gone", 0, -1, kerr.UnknownTopicOrPartition},
		} {
			if got, err := l.At(x.topic, x.partition); got != x.want || !errors.Is(err, x.err) {
				t.Errorf("%s/%d ends at %d, %v; want %d, %v", x.topic, x.partition, got, err, x.want, x.err)
			}
		}
		_, err := c.EndsOf(t.Context(), Written, []string{"totals", "words"})
		for _, err := range []error{l.Err(), l.ErrUnlessGone(), err} {
			if !errors.Is(err, kerr.NotLeaderForPartition) {
				t.Errorf("all partitions together give %v", err)
			}
		}
		if l = List(t.Context(), c.Client, Stable, "totals", "gone"); !IsGone(l.Err()) || l.ErrUnlessGone() != nil {
			t.Errorf("a topic that does not exist gives %v, and %v where that is accepted", l.Err(), l.ErrUnlessGone())
		}
		if l = List(t.Context(), c.Client, Stable); l.Err() != nil || len(l.Partitions("totals")) > 0 {
			t.Errorf("no topics give %+v", l)
		}
	})
}

// An input without an offset begins again, so an offset that is not known must not count as none.
func TestOffsetThatCannotBeReadIsNotMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, fake := openVirtual(t)
		failing := "words"
		fake.ControlKey(int16(kmsg.OffsetFetch), func(req kmsg.Request) (kmsg.Response, error, bool) {
			fake.KeepControl()
			group := kmsg.OffsetFetchResponseGroup{Group: "app"}
			for _, topic := range []string{"words", "totals"} {
				p := kmsg.OffsetFetchResponseGroupTopicPartition{Partition: 1, Offset: 7}
				if topic == failing {
					p.Offset, p.ErrorCode = -1, kerr.UnknownServerError.Code
				}
				group.Topics = append(group.Topics, kmsg.OffsetFetchResponseGroupTopic{Topic: topic, TopicID: c.Topics.ID(topic),
					Partitions: []kmsg.OffsetFetchResponseGroupTopicPartition{p}})
			}
			resp := req.ResponseKind().(*kmsg.OffsetFetchResponse)
			resp.Groups = append(resp.Groups, group)
			return resp, nil, true
		})
		if o, err := c.Offsets(t.Context(), false); err == nil {
			t.Errorf("the input is at %d", o.At("words", 1).Next)
		} else if !errors.Is(err, kerr.UnknownServerError) {
			t.Error(err)
		}
		failing = "totals" // no input
		if o, err := c.Offsets(t.Context(), false); err != nil || o.At("words", 1).Next != 7 || o.At("words", 0).Next != -1 {
			t.Errorf("got %+v, %v", o, err)
		}
	})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
