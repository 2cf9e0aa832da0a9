package apptest

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/store"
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
