//go:build scenarios

package apptest

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// serviceCaller calls a service in Init, and for each record.
type serviceCaller func() error

func (call serviceCaller) Init(*processor.Context[string, string]) error { return call() }

func (call serviceCaller) Process(ctx *processor.Context[string, string], r processor.Record[string, string]) error {
	err := call()
	if err == nil {
		ctx.Forward(r)
	}
	return err
}

func countingAfter(call serviceCaller) *topology.Builder {
	b := topology.NewUnordered()
	in := b.Stream(words)
	in.Process("call", func() serviceCaller { return call }).To(texts)
	in.GroupByKey().Count("counts", store.FiniteKeys(1000)).To(totals)
	return b
}

func TestFunctionThatEndsWithTheContextOfRunLosesNoRecord(t *testing.T) {
	t.Parallel()
	for name, edit := range map[string]func(*kolk.Config){
		"stop":          func(*kolk.Config) {},
		"skip":          func(c *kolk.Config) { c.OnProcessError = topology.Skip },
		"dead letter":   func(c *kolk.Config) { c.OnProcessError = topology.DeadLetter("dead") },
		"at least once": func(c *kolk.Config) { c.Guarantee, c.CommitEvery = kolk.AtLeastOnce, 5*time.Second },
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, map[string]int32{"words": 1, "texts": 1, "totals": 1, "dead": 1}, func(w *World) {
				var hasEnded atomic.Bool
				c := w.Config("app")
				edit(&c)
				old := w.Start(countingAfter(func() error {
					if hasEnded.Load() {
						return errors.New("the client is closed")
					}
					return nil
				}), c).Ready()
				w.Send("words", "a=1")
				w.Settled("app", "words")
				cold := w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Topic: "app-counts-changelog", Count: -1,
					Err: kerr.OffsetNotAvailable})
				c.StateDir = w.T.TempDir()
				w.Start(countingAfter(func() error { return nil }), c)
				w.Wait(2 * time.Second)
				w.Send("words", "a=2")
				w.Wait(100 * time.Millisecond)

				hasEnded.Store(true)
				go old.Stop()
				w.Wait(time.Second)
				if h := old.App.Health(); h.State != kolk.Stopping {
					w.T.Fatalf("it does not drain: %+v", h)
				}
				w.Send("words", "a=3")
				began := time.Now()
				if err := old.Stop(); err != nil || time.Since(began) > 2*time.Second {
					w.T.Errorf("Run ended after %v with %v", time.Since(began), err)
				}
				cold.Remove()
				w.Settled("app", "words")
				got := ""
				for _, r := range w.Read("texts") {
					got += string(r.Value)
				}
				if dead := w.Read("dead"); got != "123" || len(dead) > 0 {
					w.T.Errorf("the output is %q, with %d dead letters", got, len(dead))
				}
				w.Same("counts", w.Counts("totals"), map[string]int64{"a": 3})
			})
		})
	}
}

// callingSerde calls a service for each value that it decodes.
type callingSerde struct {
	serde.Serde[string]
	hasEnded *atomic.Bool
}

func (s callingSerde) Decode(b []byte) (string, error) {
	if s.hasEnded.Load() {
		return "", errors.New("the client is closed")
	}
	return s.Serde.Decode(b)
}

func TestGlobalTableSkipsNoRowDuringADrain(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "texts": 1, "totals": 1}, func(w *World) {
		w.Create("names", 1, "cleanup.policy", "compact")
		var names store.KeyValueHandle[string, string]
		build := func(hasEnded *atomic.Bool) *topology.Builder {
			b := counting()
			topic := topology.NewTopic[string, string]("names", serde.String(), callingSerde{serde.String(), hasEnded})
			names = b.GlobalTable("names", topic, store.FiniteKeys(10), topology.OnError(topology.Skip)).Store()
			return b
		}
		var hasEnded, never atomic.Bool
		c := w.Config("app")
		old := w.Start(build(&hasEnded), c).Ready()
		w.Send("words", "a=1")
		w.Settled("app", "words")
		cold := w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Topic: "app-counts-changelog", Count: -1,
			Err: kerr.OffsetNotAvailable})
		w.Start(build(&never), w.Config("app"))
		w.Wait(2 * time.Second)
		hasEnded.Store(true)
		go old.Stop()
		w.Wait(time.Second)
		w.Send("names", "a=1")
		w.OK(old.Stop())
		cold.Remove()
		again := w.Start(build(&never), c).Ready()
		if got, _, err := again.App.Store(names).Get(w.T.Context(), "a"); got != "1" || err != nil {
			w.T.Errorf("after the restart, the row is %q, %v", got, err)
		}
	})
}

func TestWaitReadyWaitsForAPromotedTask(t *testing.T) {
	t.Parallel()
	for standbys := range 2 {
		Run(t, map[string]int32{"words": 1, "texts": 1, "totals": 1}, func(w *World) {
			c := w.Config("app")
			c.Standbys = standbys
			first := w.Start(counting(), c).Ready()
			c.StateDir = w.T.TempDir()
			second := w.Start(countingAfter(func() error { <-time.After(5 * time.Second); return nil }), c).Ready()
			w.OK(first.Stop())
			w.Wait(time.Second)
			if h := second.App.Health(); h.State != kolk.Restoring || h.Ready != (standbys > 0) {
				w.T.Errorf("with %d standbys, during Init: %+v", standbys, h)
			}
			w.OK(second.App.WaitReady(w.T.Context()))
			if h := second.App.Health(); len(h.Tasks) != 1 || h.Tasks[0].State != kolk.TaskRunning {
				w.T.Errorf("with %d standbys, after WaitReady: %+v", standbys, h)
			}
			began := time.Now()
			if err := second.Stop(); err != nil || time.Since(began) > time.Second {
				w.T.Errorf("the last instance stopped after %v with %v", time.Since(began), err)
			}
		})
	}
}

func TestHooksOfTasksAreNotCalledForStandbys(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		w.Start(counting(), w.Config("app")).Ready()
		var called atomic.Value
		c := w.Config("app")
		c.Standbys, c.CheckpointEvery = 1, time.Second
		c.Hooks = &kolk.Hooks{
			OnTask:       func(task string, _, _ kolk.TaskState) { called.Store("OnTask " + task) },
			OnRestore:    func(p kolk.RestoreProgress) { called.Store(fmt.Sprint("OnRestore ", p)) },
			OnCheckpoint: func(task string, _ int, _ time.Duration, _ error) { called.Store("OnCheckpoint " + task) },
		}
		r := w.Start(counting(), c).Ready()
		w.Send("words", "a=1")
		w.Wait(5 * time.Second)
		if h := r.App.Health(); called.Load() != nil || len(h.Tasks) > 0 || len(h.Standbys) != 1 {
			w.T.Errorf("called: %v; %+v", called.Load(), h)
		}
	})
}
