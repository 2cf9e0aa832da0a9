//go:build scenarios

package balancing_test

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

func TestMovePausesBrieflyAndRepeatsNothing(t *testing.T) {
	for _, guarantee := range []kolk.Guarantee{kolk.ExactlyOnce, kolk.AtLeastOnce} {
		run(t, 2, func(w *world) {
			w.WrapConn = apptest.Link{RoundTrip: 2 * ms, Write: 10 * ms}.Wrap
			c := w.config(2)
			c.Guarantee = guarantee
			in := w.start(c)
			process := func() {
				w.send(0, 0)
				for i := 0; i < 1000 && w.processed.Load() < w.sent["0"]; i++ {
					<-time.After(ms)
				}
			}
			for range 6 {
				process()
				began := time.Now()
				in.move(0)
				process()
				if took := time.Since(began); took >= 200*ms {
					w.T.Errorf("%v: the task paused for %v", guarantee, took)
				}
				w.Wait(330 * ms)
			}
			w.send(5*ms, make([]int32, 100)...)
			w.Wait(50 * ms)
			in.move(0) // with a queue
			w.wantExactCounts()
			w.wantNoDisturbance()
			if n := w.processed.Load(); n != w.sent["0"] {
				w.T.Errorf("%v: processed %d records of %d", guarantee, n, w.sent["0"])
			}
		})
	}
}

type ticker struct{ inits, ticks *atomic.Int64 }

func (p *ticker) Init(ctx *processor.Context[string, string]) error {
	p.inits.Add(1)
	ctx.Every(5*time.Second, processor.WallTime, func(time.Time) error { p.ticks.Add(1); return nil })
	return nil
}

func (*ticker) Process(*processor.Context[string, string], processor.Record[string, string]) error {
	return nil
}

func TestProcessorsAndPunctuatorsContinue(t *testing.T) {
	run(t, 1, func(w *world) {
		var inits, ticks atomic.Int64
		in := w.start(w.config(2), func(s stream) stream {
			s.Process("tick", func() *ticker { return &ticker{&inits, &ticks} })
			return s
		})
		for range 10 {
			in.move(0)
			w.Wait(time.Second)
		}
		if inits.Load() != 1 || ticks.Load() != 2 {
			w.T.Errorf("%d calls of Init and %d ticks, want 1 and 2", inits.Load(), ticks.Load())
		}
	})
}

func TestCallInFlightAndItsReaderFollowTheTask(t *testing.T) {
	run(t, 1, func(w *world) {
		var calls atomic.Int64
		c := w.config(2)
		c.CommitEvery = 3 * time.Second
		in := w.start(c, func(s stream) stream {
			return s.LookUpAsync("call", topology.Calls{AtOnce: 2, Timeout: time.Second},
				func(_ context.Context, _, value string) (string, error) {
					calls.Add(1)
					<-time.After(400 * ms)
					return value, nil
				})
		})
		token, err := in.App.Send(w.T.Context(), jobs, "0", "0s")
		w.OK(err)
		began := time.Now()
		time.AfterFunc(100*ms, func() { in.tryMove(0) })
		n, _, err := in.counts.Get(store.After(w.T.Context(), token), "0")
		w.OK(err)
		if took := time.Since(began); n != 1 || calls.Load() != 1 || took > 500*ms || in.workerOf(0) != 1 {
			w.T.Errorf("read %d after %v and %d calls, from worker %d", n, took, calls.Load(), in.workerOf(0))
		}
	})
}

func TestQueriesAndWatchersNoticeNothing(t *testing.T) {
	run(t, 2, func(w *world) {
		in := w.start(w.config(2))
		ctx, cancel := context.WithCancel(w.T.Context())
		var readers sync.WaitGroup
		defer readers.Wait()
		defer cancel()
		var watched atomic.Int64
		readers.Go(func() {
			for change, err := range store.Watch(ctx, in.counts, "0") {
				if err != nil {
					return
				}
				watched.Store(change.Value)
			}
		})
		readers.Go(func() {
			for last := int64(0); ctx.Err() == nil; <-time.After(ms) {
				n, _, err := in.counts.Get(w.T.Context(), "0")
				if err != nil || n < last {
					w.T.Errorf("read %d after %d, error: %v", n, last, err)
				}
				last = n
			}
		})
		for range 10 {
			w.send(10*ms, 0, 1, 0, 1, 0, 1)
			w.Wait(15 * ms)
			in.move(0)
			w.Wait(300 * ms)
			if n := watched.Load(); n != w.sent["0"] {
				w.T.Fatalf("the watcher has %d, want %d", n, w.sent["0"])
			}
		}
	})
}

func TestTaskDoesNotWaitForASlowWorker(t *testing.T) {
	run(t, 2, func(w *world) {
		in := w.start(w.config(2))
		w.send(3*time.Second, 1)
		w.Wait(50 * ms)
		hasMoved := in.tryMove(0)
		w.send(0, 0)
		w.Wait(50 * ms)
		if hasMoved || w.processed.Load() != 2 {
			w.T.Errorf("moved: %v; %d records have begun, want 2", hasMoved, w.processed.Load())
		}
		w.wantExactCounts()
		in.move(0)
	})
}

func TestNoMoveDuringAPause(t *testing.T) {
	run(t, 2, func(w *world) {
		in := w.start(w.config(2))
		w.OK(in.App.Pause(w.T.Context(), "maintenance"))
		hasMoved := in.tryMove(0)
		if hasMoved {
			w.T.Error("the task has moved")
		}
		w.OK(in.App.Resume(w.T.Context()))
		w.Wait(time.Second)
		in.move(0)
	})
}

func TestNoMoveDuringADrain(t *testing.T) {
	run(t, 4, func(w *world) {
		w.WrapConn = apptest.Link{RoundTrip: 40 * ms}.Wrap
		in := w.start(w.config(2))
		w.start(w.config(2))
		partition := in.partitionsOf(0)[0]
		go in.Stop()
		w.Wait(ms)
		hasMoved := in.tryMove(partition)
		if got := in.workerOf(partition); hasMoved || got != 0 {
			w.T.Errorf("moved: %v; the task is on worker %d", hasMoved, got)
		}
		<-in.Ended()
	})
}

// slowStarter keeps task 0_1 from opening for five seconds.
type slowStarter struct{ ticker }

func (*slowStarter) Init(ctx *processor.Context[string, string]) error {
	if ctx.TaskID() == "0_1" {
		<-time.After(5 * time.Second)
	}
	return nil
}

func TestNoMoveDuringARestore(t *testing.T) {
	run(t, 2, func(w *world) {
		b := topology.NewUnordered()
		b.Stream(jobs).Process("slow", func() *slowStarter { return new(slowStarter) })
		in := &instance{Instance: w.Start(b, w.config(2)), w: w}
		w.Wait(3 * time.Second)
		hasMoved := in.tryMove(0)
		if hasMoved || in.workerOf(0) < 0 {
			w.T.Errorf("moved: %v; the task is on worker %d", hasMoved, in.workerOf(0))
		}
		in.Ready()
		in.move(0)
	})
}

// Moves follow each other without a break, so the event meets one in some phase.
func TestEventInTheMiddleOfMoves(t *testing.T) {
	for name, event := range map[string]func(*world, *instance){
		"revocation": func(w *world, _ *instance) { w.start(w.config(2)) },
		"stop":       func(w *world, in *instance) { w.OK(in.Stop()); w.start(w.config(2)) },
		"crash":      func(w *world, in *instance) { in.Cable.Unplug(); _ = in.Stop(); w.start(w.config(2)) },
		"abort": func(w *world, _ *instance) {
			w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.TxnOffsetCommit}, Err: kerr.TransactionAbortable})
		},
	} {
		t.Run(name, func(t *testing.T) {
			for phase := range time.Duration(3) {
				run(t, 4, func(w *world) {
					w.WrapConn = apptest.Link{RoundTrip: 2 * ms, Write: 10 * ms}.Wrap
					in := w.start(w.config(2))
					w.send(30*ms, slices.Repeat([]int32{0, 1, 2, 3}, 30)...)
					moves := make(chan int, 1)
					go func() { moves <- in.moveFor(3 * time.Second) }()
					w.Wait(400*ms + phase*27*ms)
					event(w, in)
					if <-moves == 0 {
						w.T.Error("no task has moved")
					}
					w.send(0, 0, 1, 2, 3)
					w.wantExactCounts()
				})
			}
		})
	}
}

func (in *instance) moveFor(d time.Duration) (moves int) {
	began := time.Now()
	for i := int32(0); time.Since(began) < d; i++ {
		hasMoved := in.tryMove(i % 4)
		if hasMoved {
			moves++
		}
		<-time.After(10 * ms)
	}
	return moves
}

func TestFormerWorkerRepeatsAnUnconfirmedMarker(t *testing.T) {
	run(t, 4, func(w *world) {
		in := w.start(w.config(2))
		leaving, staying := in.partitionsOf(0)[0], in.partitionsOf(0)[1]
		w.send(0, leaving)
		w.wantExactCounts()
		in.move(leaving)
		var isRepeated atomic.Bool
		w.Fake.Control(func(req kmsg.Request) (kmsg.Response, error, bool) {
			w.Fake.KeepControl()
			if add, ok := req.(*kmsg.AddPartitionsToTxnRequest); ok {
				for _, topic := range add.Topics {
					if topic.Topic != "totals" && slices.Contains(topic.Partitions, leaving) {
						isRepeated.Store(true)
					}
				}
			}
			return req.ResponseKind(), nil, req.Key() == kmsg.DescribeProducers.Int16() // it confirms nothing
		})
		w.send(0, staying)
		w.wantExactCounts()
		if !isRepeated.Load() {
			w.T.Error("the next commit of the former worker has not reached the task's changelog")
		}
	})
}
