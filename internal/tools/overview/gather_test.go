//go:build scenarios

package overview

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/rebalance"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestLagIsNotMadeOfAFirstOffsetThatIsNotKnown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var net kfake.VirtualNetwork
		fake, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.Ports(9092), kfake.ListenFn(net.Listen),
			kfake.SeedTopics(2, "in"))
		if err != nil {
			t.Fatal(err)
		}
		defer fake.Close()
		c, err := admin.Open(t.Context(), admin.Config{Config: cluster.Config{Application: "app", Brokers: fake.ListenAddrs(),
			Kafka: []kgo.Opt{kgo.Dialer(net.DialContext), kgo.RecordPartitioner(kgo.ManualPartitioner())}}})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if err := c.Client.ProduceSync(t.Context(), &kgo.Record{Topic: "in"}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		const first = -2
		fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.ListOffsets}, Topic: "in", Partitions: []int32{1}, Count: -1,
			Err: kerr.KafkaStorageError,
			When: func(r kmsg.Request) bool {
				return r.(*kmsg.ListOffsetsRequest).Topics[0].Partitions[0].Timestamp == first
			}})
		f := facts{subs: []rebalance.SubTopology{{Topics: []string{"in"}}}}
		err = f.readOffsets(t.Context(), c)
		if got := f.partitions["in"]; !errors.Is(err, kerr.KafkaStorageError) || len(got) != 2 || got[0].lag != 1 ||
			got[1].lag != 0 || got[0].isUnknown || !got[1].isUnknown {
			t.Errorf("got %+v, %v; want the lags 1 and unknown, and the error", got, err)
		}
	})
}
