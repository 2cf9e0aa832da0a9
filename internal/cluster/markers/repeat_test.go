package markers

import (
	"context"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// confirm writes to another topic while out/0 is quiet, in a transaction that has some time left.
func (b *bed) confirm(left time.Duration) {
	r := &kgo.Record{Topic: "other"}
	b.guard.Add(r)
	b.ok(b.producer.BeginTransaction())
	b.ok(b.producer.ProduceSync(b.Context(), r).FirstErr())
	b.guard.Confirm(b.Context(), time.Now().Add(left), b.producer, maps.All(map[string]int32{"out": 0}),
		func() bool { return true })
}

// repeat is confirm and a commit.
func (b *bed) repeat(left time.Duration) error {
	b.confirm(left)
	defer b.end(committed)
	return b.guard.Repeat(b.Context())
}

func TestRepeat(t *testing.T) {
	other := kfake.SeedTopics(1, "other")
	wantMarkers := func(b *bed, want int64) {
		b.Helper()
		before := b.fake.PartitionInfo("out", 0).HighWatermark
		for range 3 {
			b.ok(b.repeat(10 * time.Second))
		}
		if n := b.fake.PartitionInfo("out", 0).HighWatermark - before; n != want {
			b.Errorf("%d markers from 3 commits, want %d", n, want)
		}
	}
	run(t, "a new client goes by the stable offset", func(b *bed) {
		b.guard.brokers.Stable = func(context.Context, []string) func(string, int32) (int64, error) {
			return func(topic string, i int32) (int64, error) {
				return b.fake.PartitionInfo(topic, i).LastStableOffset, nil
			}
		}
		holder := b.client(kgo.TransactionalID("holder"))
		b.ok(holder.BeginTransaction())
		b.ok(holder.ProduceSync(b.Context(), &kgo.Record{Topic: "out"}).FirstErr())
		b.begin(0)
		b.end(committed)
		b.reopen()
		wantMarkers(b, 3)
		b.ok(holder.EndTransaction(b.Context(), kgo.TryCommit))
		synctest.Sleep(confirmPause)
		wantMarkers(b, 0)
	}, other)
	run(t, "an error pauses the questions", func(b *bed) {
		b.begin(0)
		b.end(committed)
		asked := b.fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.DescribeProducers}, Err: kerr.TopicAuthorizationFailed,
			Count: -1})
		if wantMarkers(b, 3); asked.Hits() != 1 {
			b.Errorf("asked %d times", asked.Hits())
		}
	}, other)
	run(t, "an answer from before an abort confirms no later commit", func(b *bed) {
		b.begin(0)
		b.end(committed)
		b.confirm(10 * time.Second)
		synctest.Wait()
		b.end(aborted)
		b.lose(committed)
		b.ok(b.guard.Repeat(b.Context()))
		b.ok(b.repeat(10 * time.Second))
		b.locked(func() {
			if b.open != nil {
				b.Error("the commit has not brought the lost marker")
			}
		})
	}, other)
	run(t, "it leaves time for the commit", func(b *bed) {
		b.lose(committed)
		b.fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.AddPartitionsToTxn}, Err: kerr.ConcurrentTransactions, Count: -1})
		began := time.Now()
		if err := b.repeat(2 * time.Second); err == nil || time.Since(began) >= 2*time.Second {
			b.Errorf("%v after %v", err, time.Since(began))
		}
	}, other)
}
