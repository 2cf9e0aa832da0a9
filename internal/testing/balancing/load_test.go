//go:build scenarios

package balancing_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
)

func TestScaleOutLeavesNoWorkerIdle(t *testing.T) {
	for range 4 { // the ids of the processes decide which tasks leave
		run(t, 8, func(w *world) {
			first := w.start(w.config(4))
			w.send(0, 0, 1, 2, 3, 4, 5, 6, 7)
			w.start(w.config(4))
			var counts []int
			for worker := range 4 {
				counts = append(counts, len(first.partitionsOf(worker)))
			}
			if !slices.Equal(counts, []int{1, 1, 1, 1}) {
				w.T.Errorf("the workers have %v tasks", counts)
			}
			w.send(0, 0, 1, 2, 3, 4, 5, 6, 7)
			w.wantExactCounts()
		})
	}
}

func TestBusyTasksSpreadAndStay(t *testing.T) {
	run(t, 4, func(w *world) {
		in := w.start(w.config(2))
		hot := in.partitionsOf(0)
		load := func(d time.Duration) {
			for range d / (5 * time.Second) {
				w.send(2*time.Second, hot...)
				w.Wait(5 * time.Second)
			}
		}
		load(70 * time.Second)
		if in.workerOf(hot[0]) == in.workerOf(hot[1]) {
			w.T.Fatal("both busy tasks are still on one worker")
		}
		w.wantNoDisturbance()
		want := fmt.Sprint(in.partitionsOf(0))
		host.Of(in.App).Instance().Rejoin()
		for minute := range 3 {
			load(time.Minute)
			if got := fmt.Sprint(in.partitionsOf(0)); got != want {
				w.T.Errorf("minute %d after a rebalance: worker 0 has %s, want %s", minute, got, want)
			}
		}
		w.wantExactCounts()
	})
}

func TestBusyTimeLeavesOutWaitsForBrokers(t *testing.T) {
	run(t, 1, func(w *world) {
		w.WrapConn = apptest.Link{RoundTrip: 10 * ms, Write: 50 * ms}.Wrap
		c := w.config(2)
		c.Kafka = []kgo.Opt{kgo.MaxBufferedRecords(2)}
		in := w.start(c)
		for range 2 {
			w.send(10*ms, make([]int32, 20)...)
			w.wantExactCounts()
			in.move(0)
		}
		w.Wait(2 * time.Second)
		s := host.Of(in.App).Snapshot()
		if s.Tasks["0_0"].Busy != 400*ms || s.BusyTimes[0] != 200*ms || s.BusyTimes[1] != 200*ms {
			w.T.Errorf("the task was busy for %v, and the workers for %v; want 200ms on each", s.Tasks["0_0"].Busy, s.BusyTimes)
		}
	})
}
