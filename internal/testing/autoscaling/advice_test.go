//go:build scenarios

package autoscaling

import (
	"runtime"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// overload sends partition 0 more records of one key than it can process, and partition 1 a few.
func overload(w *apptest.World, d time.Duration) {
	for began := time.Now(); time.Since(began) < d; w.Wait(200 * time.Millisecond) {
		w.SendN(8, func(i int) *kgo.Record {
			if i == 0 {
				return &kgo.Record{Topic: "in", Partition: 1, Key: []byte("light"), Value: []byte("a")}
			}
			return &kgo.Record{Topic: "in", Key: []byte("hot"), Value: []byte{'a' + byte(i)}}
		})
	}
}

func workOnHotKey(key, _ string) {
	if key == "hot" {
		<-time.After(cost)
	}
}

func TestStatusBlamesTheTaskThatOthersWaitFor(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	apptest.Run(t, topics, func(w *apptest.World) {
		w.Slow(kmsg.EndTxn, 80*time.Millisecond)
		b := topology.NewStrict(0)
		b.Stream(in).Peek(workOnHotKey).GroupBy(func(_, v string) string { return v }).
			Reduce("last", store.FiniteKeys(10), func(_, v string) string { return v }, store.InMemory())
		config := w.Config("app")
		config.Workers = 2
		status, stop := serve(w, b, config)
		defer stop()
		overload(w, 85*time.Second)
		status(3, "").Says("it waits for task 0_0", "this task alone", "let the producers").
			Lacks("waits for brokers").Lacks("add instances").Lacks("keeps up").Lacks("use topology.HotKeys")
	})
}

func TestStatusDoesNotBlameATaskForTheCommitsOfALiveOne(t *testing.T) {
	apptest.Run(t, topics, func(w *apptest.World) {
		w.Slow(kmsg.EndTxn, 80*time.Millisecond)
		b := topology.NewUnordered()
		b.Stream(in).Peek(workOnHotKey).To(out)
		status, stop := serve(w, b, w.Config("app"))
		defer stop()
		overload(w, 85*time.Second)
		status(3, "").Says("add instances or workers").Lacks("this task alone").Lacks("keeps up")
	})
}
