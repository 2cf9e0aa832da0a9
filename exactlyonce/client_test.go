package exactlyonce

import (
	"context"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestOldTransactionsOnANewBrokerUseOldRequests(t *testing.T) {
	b, c := newBench(t), newCounter(0)
	lower := kadm.FeatureUpdate{Feature: "transaction.version", MaxVersionLevel: 1, UpgradeType: 2}
	if _, err := kadm.NewClient(b.admin).UpdateFeatures(t.Context(), false, lower); err != nil {
		t.Fatal(err)
	}
	old := b.k.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.TxnOffsetCommit}, Observe: true,
		When: func(req kmsg.Request) bool { return req.GetVersion() == 4 }})
	c.d = b.open(b.config(), c)
	c.take(t.Context(), "a")
	if want(t, c.d.Commit(t.Context()), Committed); old.Hits() != 1 {
		t.Error("TxnOffsetCommit was not sent in version 4")
	}
}

// The client's loop that produces takes no backoff after an InitProducerID has failed. This client
// takes none at all, so only the hook can slow it down.
func TestClientPausesAfterARefusedConnection(t *testing.T) {
	broker, err := kfake.NewCluster(kfake.NumBrokers(1))
	if err != nil {
		t.Fatal(err)
	}
	defer broker.Close()
	var isDown atomic.Bool
	var refused atomic.Int64
	broker.ControlKey(int16(kmsg.InitProducerID), func(kmsg.Request) (kmsg.Response, error, bool) {
		broker.KeepControl()
		isDown.Store(true)
		return nil, syscall.ECONNRESET, true
	})
	cl, err := kgo.NewClient(kgo.SeedBrokers(broker.ListenAddrs()...), kgo.TransactionalID("id"),
		kgo.WithHooks(&connectionWatch{}), kgo.RetryBackoffFn(func(int) time.Duration { return 0 }),
		kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
			if isDown.Load() {
				refused.Add(1)
				return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
			}
			return new(net.Dialer).DialContext(ctx, network, addr)
		}))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	began := time.Now()
	for tries := 0; tries < 100 && refused.Load() < 20; tries++ {
		if _, _, err := cl.ProducerID(t.Context()); err == nil {
			t.Fatal("a broker that is down has given a producer id")
		}
	}
	// A slow machine only makes it longer. Connections to the seed and to the broker may overlap.
	if n, took := refused.Load(), time.Since(began); n < 20 || took < time.Duration(n)*5*time.Millisecond {
		t.Errorf("%d connections were refused within %v", n, took)
	}
}

// The client sends its first records for a topic a moment before it stores the topic's partitions.
// If the end of the transaction did not wait for that, it would not reset their sequence numbers,
// and the broker would refuse the next record. With such a client, about 1 in 130 rounds fails.
func TestSecondTransactionOfANewTopic(t *testing.T) {
	for range 60 {
		synctest.Test(t, func(t *testing.T) {
			b := newBenchOn(t, new(kfake.VirtualNetwork))
			c := newCounter(0)
			c.d = b.open(b.config(), c)
			for range 2 {
				c.take(t.Context(), "a")
				want(t, c.d.Commit(t.Context()), Committed)
			}
			c.d.Close()
		})
	}
}
