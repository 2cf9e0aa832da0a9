package sqlsink

import (
	"context"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/instance"
)

func testMember(opts ...kgo.Opt) *member {
	noDial := kgo.Dialer(func(context.Context, string, string) (net.Conn, error) { return nil, net.ErrClosed })
	return newMember(new(Sink), instance.Config{Brokers: []string{"unused:9092"}, Kafka: append(opts, noDial),
		Log: slog.New(slog.DiscardHandler)}, nil)
}

func testFetcher(t *testing.T, m *member) *fetcher {
	f, err := m.newFetcher()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(f.close)
	return f
}

func fetchOf(bytes int) []*kgo.Record { return []*kgo.Record{{Value: make([]byte, bytes)}} }

const farBehind = 1 << 40

func TestFetchesFitTheirRecordsUnlessTheProgramHasSetTheirSize(t *testing.T) {
	for name, c := range map[string]struct {
		opts        []kgo.Opt
		compression int
		end         int64
		all, each   int32
	}{
		"a backlog":            {nil, 1, farBehind, 50 << 20, maxFetch},
		"a compressed backlog": {nil, 4, farBehind, 50 << 20, maxFetch / 4},
		"light traffic":        {nil, 1, 1, 50 << 20, minFetch},
		"a partition's size":   {[]kgo.Opt{kgo.FetchMaxPartitionBytes(64 << 10)}, 1, farBehind, 50 << 20, 64 << 10},
		"a request's size":     {[]kgo.Opt{kgo.FetchMaxBytes(100_000)}, 1, farBehind, 100_000, 100_000},
	} {
		f := testFetcher(t, testMember(c.opts...))
		f.expansion.OnFetchBatchRead(kgo.BrokerMetadata{}, "", 0,
			kgo.FetchBatchMetrics{CompressedBytes: 1000 / c.compression, UncompressedBytes: 1000})
		f.keep(fetchOf(1000), c.end)
		all, each := f.cl.OptValue(kgo.FetchMaxBytes), f.cl.OptValue(kgo.FetchMaxPartitionBytes)
		if all != c.all || each != c.each {
			t.Errorf("%s: the limits are %v and %v, want %v and %v", name, all, each, c.all, c.each)
		}
	}
}

func TestFullBudgetStopsABacklogButNotLightTraffic(t *testing.T) {
	m := testMember()
	first := testFetcher(t, m)
	first.keep(fetchOf(2*maxShare), 1)
	m.budget.tryTake(fetchBudget - maxShare)
	if !testFetcher(t, m).keep(fetchOf(1000), 1) {
		t.Error("light traffic must wait")
	}
	if testFetcher(t, m).keep(fetchOf(1000), farBehind) {
		t.Error("a small fetch with a backlog after it is kept")
	}
	first.next(maxBatch)
	first.written()
	if !testFetcher(t, m).keep(fetchOf(1000), farBehind) {
		t.Error("a partition that has caught up keeps its share")
	}
}

func TestShareGoesToThoseWhoWait(t *testing.T) {
	m := testMember()
	f, b := testFetcher(t, m), &m.budget
	f.keep(fetchOf(1000), farBehind)
	b.tryTake(fetchBudget - f.held)
	b.waiting = []*claim{{f.held, make(chan struct{})}}
	f.heldSince = f.heldSince.Add(-2 * shareLasts)
	if f.keep(fetchOf(1000), farBehind) || len(b.waiting) > 0 {
		t.Error("a partition keeps its share for longer than shareLasts")
	}
}

func TestSlowFetchKeepsItsShareUnlessNothingComes(t *testing.T) {
	for took, isKept := range map[time.Duration]bool{3 * shareLasts: true, 2 * slowestFetch: false} {
		synctest.Test(t, func(t *testing.T) {
			m := testMember()
			f, b := testFetcher(t, m), &m.budget
			f.keep(fetchOf(fetchMemory), 1)
			if err := f.wait(t.Context(), "rows", 0, 0); err != nil {
				t.Fatal(err)
			}
			b.tryTake(fetchBudget - f.held)
			b.waiting = []*claim{{f.held, make(chan struct{})}}
			ctx, cancel := context.WithTimeout(t.Context(), took)
			defer cancel()
			f.keep(f.poll(ctx, maxBatch).Records(), 0)
			if got := f.keep(fetchOf(fetchMemory), 1); got != isKept {
				t.Errorf("a fetch that takes %v is kept: %v, want %v", took, got, isKept)
			}
		})
	}
}

func TestStoppedWaitLeavesTheBudgetWhole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b budget
		b.tryTake(fetchBudget)
		ctx, stop := context.WithCancel(t.Context())
		for _, ctx := range []context.Context{ctx, t.Context()} {
			go func() {
				b.take(ctx, maxShare)
				b.give(maxShare)
			}()
			synctest.Wait()
		}
		stop()
		synctest.Wait()
		b.give(fetchBudget)
		synctest.Wait()
		if b.used != 0 || len(b.waiting) > 0 {
			t.Errorf("%d bytes are used, and %d wait", b.used, len(b.waiting))
		}
	})
}

func TestThrottledFetchesBecomeSmaller(t *testing.T) {
	f := testFetcher(t, testMember(kgo.FetchMaxBytes(maxFetch)))
	f.sizer.OnBrokerE2E(kgo.BrokerMetadata{}, int16(kmsg.Fetch), kgo.BrokerE2E{BytesRead: 25})
	f.sizer.OnBrokerThrottle(kgo.BrokerMetadata{}, time.Second, true)
	f.resize(maxFetch)
	if got := f.cl.OptValue(kgo.FetchMaxPartitionBytes); got != int32(maxFetch/2) {
		t.Errorf("the limit is %v, want %v", got, maxFetch/2)
	}
}
