package fetch

import (
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// broker throttles a fetch whose response would have more than free bytes.
type broker struct {
	*kgo.Broker
	mu        sync.Mutex
	free, has int32   // bytes of the quota, and of the partition
	code      int16   // of the whole response
	asked     []int32 // by each request
}

func withBroker(t *testing.T, free, has int32, body func(*testing.T, *broker)) {
	synctest.Test(t, func(t *testing.T) {
		var network kfake.VirtualNetwork
		fake, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.ListenFn(network.Listen))
		if err != nil {
			t.Fatal(err)
		}
		defer fake.Close()
		client, err := kgo.NewClient(kgo.SeedBrokers(fake.ListenAddrs()...), kgo.Dialer(network.DialContext))
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		b := &broker{Broker: client.Broker(0), free: free, has: has}
		fake.ControlKey(kmsg.Fetch.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
			fake.KeepControl()
			return b.answer(req.(*kmsg.FetchRequest)), nil, true
		})
		body(t, b)
	})
}

func (b *broker) answer(req *kmsg.FetchRequest) kmsg.Response {
	b.mu.Lock()
	defer b.mu.Unlock()
	resp, asked := req.ResponseKind().(*kmsg.FetchResponse), req.Topics[0].Partitions[0].PartitionMaxBytes
	b.asked = append(b.asked, asked)
	switch bytes := min(asked, b.has); {
	case b.code != 0:
		resp.ErrorCode = b.code
	case bytes > b.free:
		resp.ThrottleMillis = 1000
	default:
		resp.Topics = []kmsg.FetchResponseTopic{
			{Partitions: []kmsg.FetchResponseTopicPartition{{RecordBatches: make([]byte, bytes)}}}}
	}
	return resp
}

func (b *broker) change(f func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	f()
}

// wasAsked checks the sizes of the requests since its last call, in KiB.
func (b *broker) wasAsked(t *testing.T, want ...int32) {
	t.Helper()
	b.mu.Lock()
	defer b.mu.Unlock()
	if !slices.EqualFunc(b.asked, want, func(bytes, kib int32) bool { return bytes == kib<<10 }) {
		t.Errorf("the requests asked for %v bytes, want %v KiB", b.asked, want)
	}
	b.asked = nil
}

var large = Request{Topic: "rows", TopicID: [16]byte{1}, MaxBytes: 256 << 10}

func TestSendAsksForLessUntilTheQuotaAllowsIt(t *testing.T) {
	withBroker(t, 40<<10, 1<<20, func(t *testing.T, b *broker) {
		got, err := Send(t.Context(), b.Broker, large)
		if err != nil || len(got.RecordBatches) != 32<<10 {
			t.Fatalf("error: %v", err)
		}
		b.wasAsked(t, 256, 128, 64, 32)
	})
}

func TestSendNamesAQuotaThatAllowsNothing(t *testing.T) {
	withBroker(t, 0, 1<<20, func(t *testing.T, b *broker) {
		if _, err := Send(t.Context(), b.Broker, large); !errors.Is(err, ErrThrottled) {
			t.Errorf("error: %v", err)
		}
		b.wasAsked(t, 256, 128, 64, 32, 16, 8, 4, 4)
	})
}

func TestSendDoesNotRepeatOtherFailures(t *testing.T) {
	withBroker(t, 0, 0, func(t *testing.T, b *broker) {
		b.change(func() { b.code = kerr.InvalidRequest.Code })
		if _, err := Send(t.Context(), b.Broker, large); !errors.Is(err, kerr.InvalidRequest) {
			t.Errorf("error: %v", err)
		}
		b.wasAsked(t, 256)
	})
}

func TestLimitGrowsAgainOnlyWithFullResponses(t *testing.T) {
	withBroker(t, 0, 1<<20, func(t *testing.T, b *broker) {
		var limit Limit
		send := func(times int) {
			for range times {
				_, _ = limit.Send(t.Context(), b.Broker, large) // the sizes show the outcomes
			}
		}
		send(3)
		b.wasAsked(t, 256, 128, 64)
		b.change(func() { b.free, b.has = 1<<20, 100 })
		send(3)
		b.wasAsked(t, 32, 32, 32)
		b.change(func() { b.has = 1 << 20 })
		send(5)
		b.wasAsked(t, 32, 64, 128, 256, 256)
	})
}
