//go:build scenarios

package apptest

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// An instance with many tasks takes as much memory for fetched records as one with few, also when
// all tasks wait for the other side of a join.
func TestManyTasksFetchLessAtATime(t *testing.T) {
	t.Parallel()
	fetched := func(partitions int32, options ...kgo.Opt) (all, each int32) {
		Run(t, map[string]int32{"words": partitions, "others": partitions}, func(w *World) {
			others := topology.NewTopic("others", serde.String(), serde.String())
			b := topology.NewUnordered()
			b.Stream(words).Join("pairs", b.Stream(others), window.Within(time.Hour),
				func(a, b string) string { return a + b })
			var last atomic.Pointer[kmsg.FetchRequest]
			w.Fake.ControlKey(int16(kmsg.Fetch), func(r kmsg.Request) (kmsg.Response, error, bool) {
				w.Fake.KeepControl()
				if r := r.(*kmsg.FetchRequest); len(r.Topics) > 0 {
					last.Store(r)
				}
				return nil, nil, false
			})
			cfg := w.Config("app")
			cfg.Kafka = options
			w.Start(b, cfg).Ready()
			w.Wait(10 * time.Second)
			all, each = last.Load().MaxBytes, last.Load().Topics[0].Partitions[0].PartitionMaxBytes
		})
		return all, each
	}
	// Until it has fetched any, a worker assumes that records take 16 times their size in its queues.
	if all, each := fetched(1); all != 8<<20 || each != 1<<19/16 {
		t.Errorf("one task fetches %d bytes, and %d from a partition", all, each)
	}
	if all, each := fetched(30); all > 1<<20 || each > 70_000/16 {
		t.Errorf("one of 30 tasks fetches %d bytes, and %d from a partition", all, each)
	}
	// A broker waits until it can give as many bytes as a fetch wants at least.
	if all, each := fetched(30, kgo.FetchMinBytes(700_000)); all < 700_000 || each != 700_000 {
		t.Errorf("a fetch that wants 700,000 bytes may take %d, and %d from a partition", all, each)
	}
}
