//go:build scenarios

package apptest

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

type callContext = processor.Context[string, string]

// calling is a processor that calls functions, which may be nil, and forwards its records.
type calling struct{ init, process func(*callContext) error }

func (p calling) Init(ctx *callContext) error {
	if p.init == nil {
		return nil
	}
	return p.init(ctx)
}

func (p calling) Process(ctx *callContext, r processor.Record[string, string]) (err error) {
	if p.process != nil {
		err = p.process(ctx)
	}
	ctx.Forward(r)
	return err
}

func (p calling) build(opts ...topology.ProcessOption) *topology.Builder {
	b := topology.NewUnordered()
	b.Stream(words).Process("p", func() calling { return p }, opts...).To(texts)
	return b
}

func (w *World) sendToEach(partitions int) {
	w.SendN(partitions, func(i int) *kgo.Record {
		return &kgo.Record{Topic: "words", Partition: int32(i), Key: []byte("k"), Value: []byte("v")}
	})
}

func (w *World) wantTexts(when string, want int) {
	w.T.Helper()
	if n := len(w.Read("texts")); n != want {
		w.T.Fatalf("%s: %d results, want %d", when, n, want)
	}
}

func TestHangingFunctionGivesUpItsTasks(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "texts": 1}, func(w *World) {
		free := make(chan struct{})
		defer w.Wait(time.Minute)
		defer close(free)
		a := w.Start(calling{process: func(*callContext) error { <-free; return nil }}.build(), w.Config("app")).Ready()
		w.Start(calling{}.build(), w.Config("app")).Ready()
		w.Wait(10 * time.Second)
		record := "record words/" + a.App.Health().Tasks[0].Task[2:] + "@0"
		w.sendToEach(2)
		w.Wait(7 * time.Minute)
		w.wantTexts("after seven minutes", 2)
		a.probes("out of the group", 503, 503, 200)
		h := a.App.Health()
		for _, text := range []string{h.Reason, fmt.Sprint(h.Notices), fmt.Sprint(a.Stop())} {
			if !strings.Contains(text, record) {
				t.Errorf("%q does not name %s", text, record)
			}
		}
	})
}

// A function that takes longer than the limit on every instance still gets through.
func TestSlowFunctionGetsThrough(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "texts": 1}, func(w *World) {
		slow := calling{process: func(ctx *callContext) error {
			select {
			case <-time.After(7 * time.Minute):
			case <-ctx.Context().Done():
			}
			return ctx.Context().Err()
		}}
		a, b := w.Start(slow.build(), w.Config("app")).Ready(), w.Start(slow.build(), w.Config("app")).Ready()
		w.Wait(10 * time.Second)
		w.sendToEach(1)
		w.Wait(27 * time.Minute)
		w.wantTexts("in the end", 1)
		for _, r := range []*Instance{a, b} {
			if h := r.App.Health(); !h.Ready || len(h.Tasks) != 1 || len(h.Notices) > 0 {
				t.Errorf("health: %+v", h)
			}
		}
	})
}

func TestHangingInitIsNotLive(t *testing.T) {
	t.Parallel()
	for call, limit := range map[int32]time.Duration{1: 15 * time.Minute, 2: 5 * time.Minute} {
		Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
			free := make(chan struct{})
			var inits atomic.Int32
			r := w.Start(calling{init: func(*callContext) error {
				if inits.Add(1) == call {
					<-free
				}
				return nil
			}, process: func(*callContext) error {
				if inits.Load() == 1 {
					return &serde.Outage{Err: errors.New("abort")}
				}
				return nil
			}}.build(), w.Config("app"))
			w.sendToEach(1)
			w.Wait(limit - time.Minute)
			before, _ := probe(r.App.Live())
			notices := fmt.Sprint(r.App.Health().Notices)
			w.Wait(2 * time.Minute)
			if after, _ := probe(r.App.Live()); before != 200 || after != 503 || !strings.Contains(notices, "Init") {
				t.Errorf("call %d: live %d, then %d; notices %s", call, before, after, notices)
			}
			close(free)
			w.Settled("app", "words")
			r.probes("after Init has returned", 200, 200, 200)
		})
	}
}

// The error with which the function then returns does not end the instance.
func TestContextEndsWhenTheTaskIsGone(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
		var ended atomic.Bool
		a := w.Start(calling{process: func(ctx *callContext) error {
			<-ctx.Context().Done()
			ended.Store(true)
			return ctx.Context().Err()
		}}.build(), w.Config("app")).Ready()
		w.sendToEach(1)
		w.Wait(time.Second)
		a.Cable.Unplug()
		w.Start(calling{}.build(), w.Config("app"))
		w.Wait(3 * time.Minute)
		if !ended.Load() {
			t.Error("the context has not ended")
		}
		a.Cable.Plug()
		w.OK(a.Ready().Stop())
		w.wantTexts("in the end", 1)
	})
}

// Init reads its store after an abort, and the serde's server is away. The task waits, and the other
// task of the worker goes on.
func TestOutageInInitAfterAbort(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "texts": 1}, func(w *World) {
		var away atomic.Bool
		remote := serde.Func(serde.String().Encode, func(b []byte) (string, error) {
			if away.Load() {
				return "", &serde.Outage{Err: errors.New("the registry does not answer")}
			}
			return string(b), nil
		})
		last := store.NewKeyValue("last", serde.String(), remote, store.FiniteKeys(1))
		r := w.Start(calling{
			init: func(ctx *callContext) error { ctx.Store(last).Get("k"); return nil },
			process: func(ctx *callContext) error {
				ctx.Store(last).Update("k", func(old string, _ bool) (string, bool) { return old + "x", true })
				return nil
			},
		}.build(last), w.Config("app")).Ready()
		w.sendToEach(1)
		w.Settled("app", "words")
		away.Store(true)
		w.sendToEach(2)
		w.Wait(10 * time.Second)
		w.wantTexts("during the outage", 2)
		if notices := fmt.Sprint(r.App.Health().Notices); !strings.Contains(notices, "the registry does not answer") {
			t.Errorf("notices during the outage: %s", notices)
		}
		away.Store(false)
		w.Settled("app", "words")
		w.wantTexts("after the outage", 3)
		if notices := fmt.Sprint(r.App.Health().Notices); strings.Contains(notices, "registry") {
			t.Errorf("notices after the outage: %v", notices)
		}
	})
}

func TestHooksMayReadStores(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
		last := store.NewKeyValue("last", serde.String(), serde.String(), store.FiniteKeys(1))
		p := calling{process: func(ctx *callContext) error { ctx.Store(last).Put("k", "v"); return nil }}
		w.version(p.build(last), w.Config("app"), "k=v")
		var app atomic.Pointer[kolk.App]
		answers := make(chan string, 2)
		c := w.Config("app")
		c.Hooks = &kolk.Hooks{OnTask: func(_ string, _, to kolk.TaskState) {
			if to != kolk.TaskClosed {
				<-time.After(time.Millisecond) // until Start has returned
				v, _, err := app.Load().Store(last).Get(w.T.Context(), "k")
				answers <- fmt.Sprintf("%q %v", v, errors.Is(err, store.ErrRestoring))
			}
		}}
		app.Store(w.Start(p.build(last), c).App)
		if got := <-answers + ", " + <-answers; got != `"" true, "v" false` {
			t.Errorf("answers: %s", got)
		}
	})
}

// One worker has nothing to commit and ends. The other waits for a broker.
func TestLateStopBlamesNoFunction(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "totals": 1}, func(w *World) {
		c := w.Config("app")
		c.Workers, c.CloseTimeout = 2, 8*time.Second
		r := w.Start(counting(), c).Ready()
		w.Wait(time.Second)
		w.Slow(kmsg.EndTxn, time.Minute)
		w.Send("words", "a=")
		w.Wait(time.Second)
		if err := r.Stop(); err == nil || strings.Contains(err.Error(), "has not returned") {
			t.Errorf("Run returned %v", err)
		}
		w.Wait(5 * time.Minute)
	})
}
