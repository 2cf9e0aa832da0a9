package exactlyonce

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestLostMarkerIsNoReasonToFence(t *testing.T) {
	b, c := newBench(t), newCounter(0)
	c.d = b.open(b.config(), c)
	c.take(t.Context(), "a")
	want(t, c.d.Commit(t.Context()), Committed)
	open := []kmsg.DescribeProducersResponseTopicPartitionActiveProducer{
		{ProducerID: c.d.producer.id, ProducerEpoch: int32(c.d.producer.epoch)}}
	b.k.ControlKey(int16(kmsg.DescribeProducers), func(req kmsg.Request) (kmsg.Response, error, bool) {
		resp := req.ResponseKind().(*kmsg.DescribeProducersResponse)
		resp.Topics = []kmsg.DescribeProducersResponseTopic{
			{Topic: "log", Partitions: []kmsg.DescribeProducersResponseTopicPartition{{ActiveProducers: open}}}}
		return resp, nil, true
	})
	c.take(t.Context(), "a")
	f := &Fencer{Client: b.admin, Prefix: "app-"}
	if ids, err := f.Fence(t.Context(), []TopicPartition{{"log", 0}}); err != nil || len(ids) != 0 {
		t.Errorf("fenced %v: %v", ids, err)
	}
	want(t, c.d.Commit(t.Context()), Committed)
}
