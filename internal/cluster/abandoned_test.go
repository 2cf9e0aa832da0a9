//go:build scenarios

package cluster

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestWhichTransactionsAreAbandoned(t *testing.T) {
	const process = "0123456789abcdef"
	for name, isEnded := range map[string]bool{"gone": true, "no ACL to read": true, "member": false, "repair": false} {
		t.Run(name, func(t *testing.T) {
			c, fake := openFake(t)
			c.Members = func() []string { return []string{c.Process, map[string]string{"member": process}[name]} }
			cl, err := kgo.NewClient(kgo.SeedBrokers(fake.ListenAddrs()...), kgo.TransactionalID(c.Fencer.Prefix+process+"-0"))
			if err != nil {
				t.Fatal(err)
			}
			defer cl.Close()
			if err := cl.BeginTransaction(); err != nil {
				t.Fatal(err)
			}
			r, err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "totals"}).First()
			if err != nil {
				t.Fatal(err)
			}
			fake.ControlKey(int16(kmsg.DescribeProducers), func(req kmsg.Request) (kmsg.Response, error, bool) {
				view := kmsg.DescribeProducersResponseTopicPartition{Partition: r.Partition}
				switch name {
				case "repair":
					view.ActiveProducers = []kmsg.DescribeProducersResponseTopicPartitionActiveProducer{
						{ProducerID: r.ProducerID, ProducerEpoch: int32(r.ProducerEpoch) - 1}}
				case "no ACL to read":
					view.ErrorCode = kerr.TopicAuthorizationFailed.Code
				default:
					return nil, nil, false
				}
				resp := req.ResponseKind().(*kmsg.DescribeProducersResponse)
				resp.Topics = []kmsg.DescribeProducersResponseTopic{
					{Topic: "totals", Partitions: []kmsg.DescribeProducersResponseTopicPartition{view}}}
				return resp, nil, true
			})
			if err := c.endAbandoned(t.Context()); err != nil {
				t.Fatal(err)
			}
			open, err := c.Admin.ListTransactions(t.Context(), nil, []string{"Ongoing"})
			if err != nil || (len(open) == 0) != isEnded {
				t.Errorf("open transactions: %v, %v; want it ended: %v", open, err, isEnded)
			}
		})
	}
}
