package changelog

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestEndIsNotBeforeAStartThatWasReadLater(t *testing.T) {
	k := newKit(t, Config{})
	k.create("moving", 1, nil)
	nextEnd := int64(5)
	k.cluster.ControlKey(int16(kmsg.ListOffsets), func(r kmsg.Request) (kmsg.Response, error, bool) {
		k.cluster.KeepControl()
		p := kmsg.NewListOffsetsResponseTopicPartition()
		p.Offset = 7
		if r.(*kmsg.ListOffsetsRequest).Topics[0].Partitions[0].Timestamp == latest {
			p.Offset, nextEnd = nextEnd, 9
		}
		resp := r.ResponseKind().(*kmsg.ListOffsetsResponse)
		resp.Topics = []kmsg.ListOffsetsResponseTopic{
			{Topic: "moving", Partitions: []kmsg.ListOffsetsResponseTopicPartition{p}}}
		return resp, nil, true
	})
	start, end := k.ends("moving", 0)
	if start != 7 || end != 9 {
		t.Errorf("got %d to %d, want 7 to 9", start, end)
	}
}
