//go:build scenarios

package balancing_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/rebalance"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

const ms = time.Millisecond

// The key of a job is the number of its partition, and the value is how long it takes.
var (
	jobs = topology.NewTopic("jobs", serde.String(), serde.String()).
		PartitionedByKey(func(key string, _ int) int { return int(key[0] - '0') })
	totals = topology.NewTopic("totals", serde.String(), serde.Int64())
)

type world struct {
	*apptest.World
	sent      map[string]int64
	processed atomic.Int64
	// disturbances counts failed commits, and changes of the state of tasks and instances.
	disturbances atomic.Int64
}

func run(t *testing.T, partitions int32, body func(w *world)) {
	apptest.Run(t, map[string]int32{"jobs": partitions, "totals": 1}, func(w *apptest.World) {
		body(&world{World: w, sent: make(map[string]int64)})
	})
}

func (w *world) config(workers int) kolk.Config {
	c := w.Config("app")
	c.Workers = workers
	c.Hooks = &kolk.Hooks{
		OnState: func(_, _ kolk.State) { w.disturbances.Add(1) },
		OnTask:  func(string, kolk.TaskState, kolk.TaskState) { w.disturbances.Add(1) },
		OnCommit: func(_ int, _ time.Duration, err error) {
			if err != nil {
				w.disturbances.Add(1)
			}
		},
	}
	return c
}

type instance struct {
	*apptest.Instance
	w      *world
	counts store.KeyValueReader[string, int64]
}

type stream = topology.Stream[string, string]

// start runs an instance that counts jobs, after they have passed some operators.
func (w *world) start(c kolk.Config, operators ...func(stream) stream) *instance {
	b := topology.NewUnordered()
	s := b.Stream(jobs).Peek(func(_, takes string) {
		w.processed.Add(1)
		d, _ := time.ParseDuration(takes)
		<-time.After(d)
	})
	for _, add := range operators {
		s = add(s)
	}
	table := s.GroupByKey().Count("counts", store.FiniteKeys(10), store.InMemory())
	table.To(totals)
	counts := table.Store()
	in := w.Start(b, c).Ready()
	w.Wait(2 * time.Second)
	w.disturbances.Store(0)
	return &instance{in, w, in.App.Store(counts)}
}

func (w *world) send(takes time.Duration, partitions ...int32) {
	w.SendN(len(partitions), func(i int) *kgo.Record {
		key := fmt.Sprint(partitions[i])
		w.sent[key]++
		return &kgo.Record{Topic: "jobs", Partition: partitions[i], Key: []byte(key), Value: []byte(takes.String())}
	})
}

func (w *world) wantExactCounts() {
	w.T.Helper()
	w.Settled("app", "jobs")
	w.Same("totals", w.Counts("totals"), w.sent)
}

func (w *world) wantNoDisturbance() {
	w.T.Helper()
	if n := w.disturbances.Load(); n > 0 {
		w.T.Errorf("%d failed commits or changes of state", n)
	}
}

// workerOf returns -1 if the instance does not have the partition.
func (in *instance) workerOf(partition int32) int {
	for _, t := range in.App.Health().Tasks {
		if t.Task == fmt.Sprint("0_", partition) {
			return t.Worker
		}
	}
	return -1
}

// partitionsOf returns those that a worker has.
func (in *instance) partitionsOf(worker int) (all []int32) {
	for p := range int32(10) {
		if in.workerOf(p) == worker {
			all = append(all, p)
		}
	}
	return all
}

// tryMove moves a task to the other one of two workers.
func (in *instance) tryMove(partition int32) bool {
	inside, from := host.Of(in.App).Instance(), in.workerOf(partition)
	return inside != nil && from >= 0 && inside.MoveTask(rebalance.TaskID{Partition: partition}, 1-from)
}

func (in *instance) move(partition int32) {
	in.w.T.Helper()
	want := 1 - in.workerOf(partition)
	hasMoved := in.tryMove(partition)
	<-time.After(ms)
	if got := in.workerOf(partition); !hasMoved || got != want {
		in.w.T.Fatalf("moved: %v; the task is on worker %d, want %d", hasMoved, got, want)
	}
}
