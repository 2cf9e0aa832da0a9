//go:build scenarios

package instance

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/kolkstreams/kolk/internal/instance/report/reporttest"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

// slowCloser counts the processors that are open. Its Close waits for mayClose.
type slowCloser struct {
	open     *atomic.Int32
	mayClose <-chan struct{}
}

func (p slowCloser) Init(*processor.Context[string, string]) error {
	p.open.Add(1)
	return nil
}

func (p slowCloser) Process(*processor.Context[string, string], processor.Record[string, string]) error {
	return nil
}

func (p slowCloser) Close() error {
	<-p.mayClose
	p.open.Add(-1)
	return nil
}

// A worker is busy with one request from before its task is lost until after CloseTimeout. If the
// task stayed open, so would its stores, and the process could not start the application again.
func TestStopClosesATaskWhoseReleaseHasTimedOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var vn kfake.VirtualNetwork
		fake, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.Ports(9092), kfake.ListenFn(vn.Listen),
			kfake.SeedTopics(1, "words", "texts"),
			kfake.BrokerConfigs(map[string]string{"group.initial.rebalance.delay.ms": "0"}))
		if err != nil {
			t.Fatal(err)
		}
		defer fake.Close()
		var open atomic.Int32
		mayClose := make(chan struct{})
		b := topology.NewUnordered()
		b.Stream(topology.NewTopic("words", serde.String(), serde.String())).
			Process("slow", func() slowCloser { return slowCloser{&open, mayClose} }).To(texts)
		in := start(t, b, reporttest.New(), t.TempDir(), &vn, fake.ListenAddrs())
		<-time.After(5 * time.Second)
		if got := open.Load(); got != 1 {
			t.Errorf("%d processors are open after the start, want 1", got)
		}

		in.workers[0].RebuildOperators()
		synctest.Wait()
		in.Lost(true)
		time.AfterFunc(in.cfg.CloseTimeout+time.Second, func() { close(mayClose) })
		if in.Stop(true) == nil {
			t.Error("the stop was in time")
		}
		if got := open.Load(); got != 0 {
			t.Errorf("%d processors are open after the stop, want 0", got)
		}
	})
}
