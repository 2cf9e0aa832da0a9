//go:build scenarios

package instance

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kolkstreams/kolk/internal/instance/report/reporttest"
	"github.com/kolkstreams/kolk/rebalance"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A task goes to another instance before it was opened. The group must still know that its state is
// here: else the task would not come back, and would be restored elsewhere.
func TestStateCountsAfterAnInterruptedOpening(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var vn kfake.VirtualNetwork
		fake, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.Ports(9092), kfake.ListenFn(vn.Listen),
			kfake.SeedTopics(1, "words"), kfake.BrokerConfigs(map[string]string{"group.initial.rebalance.delay.ms": "0"}))
		if err != nil {
			t.Fatal(err)
		}
		defer fake.Close()
		cl, err := kgo.NewClient(kgo.SeedBrokers(fake.ListenAddrs()...), kgo.Dialer(vn.DialContext))
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "words", Key: []byte("a"), Value: []byte("b")}).
			FirstErr(); err != nil {
			t.Fatal(err)
		}
		dir := t.TempDir()
		run := func() *Instance {
			b := topology.NewUnordered()
			b.Stream(topology.NewTopic("words", serde.String(), serde.String())).GroupByKey().
				Count("counts", store.FiniteKeys(10))
			in := start(t, b, reporttest.New(), dir, &vn, fake.ListenAddrs())
			<-time.After(5 * time.Second)
			return in
		}
		if err := run().Stop(true); err != nil {
			t.Fatal(err)
		}
		var hasJoined atomic.Bool
		fake.ControlKey(int16(kmsg.JoinGroup), func(kmsg.Request) (kmsg.Response, error, bool) {
			hasJoined.Store(true)
			return nil, nil, false
		})
		away := fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.OffsetFetch}, Err: kerr.CoordinatorLoadInProgress, Count: -1,
			When: func(kmsg.Request) bool { return hasJoined.Load() }})
		in := run()
		in.Revoked(nil)
		if at := in.positions()[rebalance.TaskID{}]; at == 0 {
			t.Error("the instance has forgotten its state")
		}
		away.Remove()
		if err := in.Stop(true); err != nil {
			t.Error(err)
		}
	})
}
