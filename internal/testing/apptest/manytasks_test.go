//go:build scenarios

package apptest

import (
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

func TestWorkerWithManyTasksAsksTheBrokerLittle(t *testing.T) {
	t.Parallel()
	const tasks, records = 100, 200
	Run(t, map[string]int32{"words": tasks, "totals": 1}, func(w *World) {
		var fetches, listed atomic.Int64
		w.Fake.Control(func(req kmsg.Request) (kmsg.Response, error, bool) {
			w.Fake.KeepControl()
			switch req := req.(type) {
			case *kmsg.FetchRequest:
				fetches.Add(1)
			case *kmsg.ListOffsetsRequest:
				for _, topic := range req.Topics {
					listed.Add(int64(len(topic.Partitions)))
				}
			}
			return nil, nil, false
		})
		c := w.Config("app")
		c.Workers, c.CommitEvery = 1, 100*time.Millisecond
		app := w.Start(counting(store.InMemory()), c).Ready()
		if n := listed.Load(); n > 40*tasks {
			t.Errorf("the first start has listed %d offsets", n)
		}
		w.Wait(20 * time.Second)
		fetches.Store(0)
		for range records {
			w.Send("words", "a=1")
			w.Wait(time.Millisecond)
		}
		w.Wait(time.Second)
		if n := fetches.Load(); n > records/2 {
			t.Errorf("%d records took %d fetches", records, n)
		}
		var entries int64
		for _, task := range app.App.Health().Tasks {
			entries += task.Stores[0].Entries
		}
		if entries != 1 {
			t.Errorf("a second after the rest has ended, Health has %d entries", entries)
		}
		w.Same("counts", w.Counts("totals"), map[string]int64{"a": records})
	})
}

// workerLinger is a hook that notes the linger of the first worker.
type workerLinger struct{ atomic.Value }

func (l *workerLinger) OnNewClient(c *kgo.Client) {
	if strings.HasSuffix(c.OptValue(kgo.ClientID).(string), "worker-0") {
		l.Store(c.OptValue(kgo.ProducerLinger))
	}
}

func TestOnlyTransactionsLingerLong(t *testing.T) {
	t.Parallel()
	for i, test := range []struct {
		edit func(*kolk.Config)
		ms   time.Duration
	}{
		{func(*kolk.Config) {}, 150},
		{func(c *kolk.Config) { c.Guarantee = kolk.AtLeastOnce }, 10},
		{func(c *kolk.Config) { c.Kafka = append(c.Kafka, kgo.ProducerLinger(time.Millisecond)) }, 1},
	} {
		Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
			c, linger := w.Config("app"), new(workerLinger)
			c.Workers, c.Kafka = 1, append(c.Kafka, kgo.WithHooks(linger))
			test.edit(&c)
			if w.Start(counting(store.InMemory()), c).Ready(); linger.Load() != test.ms*time.Millisecond {
				t.Errorf("case %d: the linger is %v", i, linger.Load())
			}
		})
	}
}

type closesInASecond struct{}

func (closesInASecond) Process(*processor.Context[string, string], processor.Record[string, string]) error {
	return nil
}

func (closesInASecond) Close() error {
	<-time.After(time.Second)
	return nil
}

func TestSlowStopIsNoMissingCommit(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 15, "texts": 1}, func(w *World) {
		b, c, log := topology.NewUnordered(), w.Config("app"), new(strings.Builder)
		b.Stream(words).Process("slow", func() closesInASecond { return closesInASecond{} }).To(texts)
		c.Workers, c.CloseTimeout, c.Logger = 1, time.Minute, slog.New(slog.NewTextHandler(log, nil))
		app := w.Start(b, c).Ready()
		began := time.Now()
		if w.OK(app.Stop()); time.Since(began) < 15*time.Second || strings.Contains(log.String(), "no commit has ended") {
			t.Errorf("after %v, the log has:\n%s", time.Since(began), log)
		}
	})
}
