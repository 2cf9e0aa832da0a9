//go:build scenarios

package hosting

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

var (
	topics = map[string]int32{"in": 1, "flags": 2, "dead": 1}
	few    = store.FiniteKeys(100)
	errBug = errors.New("a bug")

	// fragile panics at the value "bad".
	fragile = serde.Func(
		func(dst []byte, v string) ([]byte, error) { return serde.String().Encode(dst, mustBeGood(v)) },
		func(src []byte) (string, error) { return mustBeGood(string(src)), nil })
	in    = topology.NewTopic("in", serde.String(), fragile)
	flags = topology.NewTopic("flags", serde.String(), fragile)
)

func mustBeGood(v string) string {
	if v == "bad" {
		panic(errBug)
	}
	return v
}

func wantBug(t *testing.T, err error, place string) {
	t.Helper()
	if !errors.Is(err, errBug) || !strings.Contains(err.Error(), place) {
		t.Errorf("got %v, want the panic and %q", err, place)
	}
}

func TestPanicOfAHookEndsOnlyRun(t *testing.T) {
	for name, hooks := range map[string]*kolk.Hooks{
		"OnState":      {OnState: func(_, _ kolk.State) { panic(errBug) }},
		"OnTask":       {OnTask: func(string, kolk.TaskState, kolk.TaskState) { panic(errBug) }},
		"OnRestore":    {OnRestore: func(kolk.RestoreProgress) { panic(errBug) }},
		"OnCommit":     {OnCommit: func(int, time.Duration, error) { panic(errBug) }},
		"OnCheckpoint": {OnCheckpoint: func(string, int, time.Duration, error) { panic(errBug) }},
		"OnDrop":       {OnDrop: func(kolk.Drop) { panic(errBug) }},
		"OnProcess": {OnProcess: func(r *kgo.Record, _ bool) (context.Context, func(error)) {
			return r.Context, func(error) { panic(errBug) }
		}},
	} {
		apptest.Run(t, topics, func(w *apptest.World) {
			w.T.Log(name)
			w.Send("flags", "k=bad")
			b, c := topology.NewUnordered(), w.Config("app")
			b.Table("rows", in, few).Store()
			b.GlobalTable("flags", flags, few, store.InMemory(), topology.OnError(topology.Skip))
			c.Hooks = hooks
			r := w.Start(b, c)
			w.Send("in", "k=1")
			wantBug(w.T, r.Failed(), name)
			if got := r.App.Health().State; got != kolk.Failed {
				w.T.Errorf("%s: the state is %v", name, got)
			}
		})
	}
}

func TestPanicOfAGlobalSerdeFollowsThePolicy(t *testing.T) {
	apptest.Run(t, topics, func(w *apptest.World) {
		var rows store.KeyValueHandle[string, string]
		start := func(p topology.Policy) *apptest.Instance {
			b := topology.NewUnordered()
			rows = b.GlobalTable("flags", flags, few, store.InMemory(), topology.OnError(p)).Store()
			return w.Start(b, w.Config("app"))
		}
		r := start(topology.Stop).Ready()
		_, err := r.App.Send(w.T.Context(), flags, "k", "bad")
		wantBug(w.T, err, "send to topic")
		w.Send("flags", "k=on", "k=bad")
		wantBug(w.T, r.Failed(), "record flags/0@1")
		wantBug(w.T, start(topology.Stop).Failed(), "record flags/0@1")
		r = start(topology.Skip).Ready()
		got, _, err := r.App.Store(rows).Get(w.T.Context(), "k")
		if got != "on" {
			w.T.Errorf("got %q, %v", got, err)
		}
	})
}

// binder panics when its countdown of calls of Bind reaches zero.
type binder struct {
	serde.Serde[string]
	left *atomic.Int32
}

func (b binder) Bind(context.Context, serde.Target) (serde.Serde[string], error) {
	if b.left.Add(-1) == 0 {
		panic(errBug)
	}
	return b.Serde, nil
}

func TestPanicOfAnyBindEndsOnlyRun(t *testing.T) {
	left := new(atomic.Int32)
	for call := int32(1); left.Load() <= 0; call++ {
		apptest.Run(t, topics, func(w *apptest.World) {
			left.Store(call)
			var values serde.Serde[string] = binder{serde.String(), left}
			b := topology.NewUnordered()
			b.Table("rows", topology.NewTopic("in", serde.String(), values), few, store.InMemory()).Store()
			b.GlobalTable("flags", topology.NewTopic("flags", serde.String(), values), few, store.InMemory())
			err := w.Start(b, w.Config("app")).Started()
			if left.Load() <= 0 || call == 1 {
				wantBug(w.T, err, "panic")
			}
		})
	}
}
