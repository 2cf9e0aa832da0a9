//go:build scenarios

package cluster

import (
	"bytes"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

func TestProducerOfAVerbSendsLargeRecordsWithinTheLimits(t *testing.T) {
	for setting, limit := range map[int32]int{300_000: 300_000, 5_000_000: 1_048_588} {
		synctest.Test(t, func(t *testing.T) {
			var net kfake.VirtualNetwork
			fake := kfake.MustCluster(kfake.NumBrokers(1), kfake.ListenFn(net.Listen), kfake.SeedTopics(1, "words", "totals"))
			defer fake.Close()
			var largest atomic.Int64
			fake.ControlKey(int16(kmsg.Produce), func(req kmsg.Request) (kmsg.Response, error, bool) {
				fake.KeepControl()
				largest.Store(max(largest.Load(), int64(len(req.AppendTo(nil)))))
				return nil, nil, false
			})
			cfg := config(t, fake.ListenAddrs())
			cfg.Kafka = []kgo.Opt{kgo.Dialer(net.DialContext), MaxRequestSize(setting)}
			c, err := Open(t.Context(), cfg)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			b := c.Batches()
			b.AdmitAll()
			cl, err := kgo.NewClient(b.Options(c.Options("verb"))...)
			if err != nil {
				t.Fatal(err)
			}
			defer cl.Close()
			records, noise := make([]*kgo.Record, 30), rand.NewChaCha8([32]byte{})
			for i := range records {
				records[i] = &kgo.Record{Topic: "totals", Value: make([]byte, 100_000)}
				_, _ = noise.Read(records[i].Value)
			}
			records[15].Value = bytes.Repeat([]byte("abc "), 500_000)
			if sent := b.ProduceSync(t.Context(), cl, records); len(sent) != 30 || sent.FirstErr() != nil || int(largest.Load()) > limit {
				t.Errorf("max.request.size=%d: %d records, %v, and a request of %d bytes", setting, len(sent), sent.FirstErr(), largest.Load())
			}
		})
	}
}

func TestMaxRequestSizeLeavesRoomForCommits(t *testing.T) {
	words := graph.Topic{Name: "words"}
	for _, test := range []struct {
		input             graph.Topic
		partitions, least int32
	}{{words, 1, 256 << 10}, {words, 100, 100 * 4096}, {words, 5000, 1_000_000},
		{graph.Topic{Name: "words", Pattern: new(graph.Pattern)}, 1, 1_000_000}} {
		c := &Cluster{Topics: newTopics(nil, "app")}
		c.Graph = &graph.Graph{Subs: []*graph.Sub{{Inputs: []*graph.Input{{Topic: test.input}}}}}
		c.Kafka = []kgo.Opt{MaxRequestSize(100_000)}
		c.Topics.SetCount("words", test.partitions)
		cl, err := kgo.NewClient(c.Batches().Options([]kgo.Opt{kgo.Dialer(new(kfake.VirtualNetwork).DialContext)})...)
		if err != nil {
			t.Fatal(err)
		}
		if got := cl.OptValue(kgo.BrokerMaxWriteBytes).(int32); got < test.least || got > test.least+test.least/10 {
			t.Errorf("%+v: requests may have %d bytes", test, got)
		}
		cl.Close()
	}
}
