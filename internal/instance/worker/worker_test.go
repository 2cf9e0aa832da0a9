//go:build scenarios

package worker

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/instance/fetcher"
	"github.com/kolkstreams/kolk/internal/instance/pace"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

const eventTime = 1_700_000_000_000

var words = topology.NewTopic("words", serde.String(), serde.String())

// ticker counts the seconds of the wall clock.
type ticker struct{ ticks *int }

func (p ticker) Init(ctx *processor.Context[string, string]) error {
	ctx.Every(time.Second, processor.WallTime, func(time.Time) error { *p.ticks++; return nil })
	return nil
}

func (p ticker) Process(*processor.Context[string, string], processor.Record[string, string]) error {
	return nil
}

// clocked returns a worker without a client. It has the first task of a topology, and the test
// moves its wall clock.
func clocked(t *testing.T, b *topology.Builder, env engine.Env) *Worker {
	t.Helper()
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	w := &Worker{env: &Env{}, sink: &sink{quota: new(quota)}, clock: clock{start: time.Now()},
		fetcher: fetcher.New(fetcher.Config{}), pacer: pace.New(pace.Config{}, time.Now())}
	w.clock.now.Store(eventTime)
	env.App, env.Context, env.Wall, env.Partitions = "app", t.Context(), w.clock.wall, func(string) int32 { return 1 }
	task0, err := engine.Open(graph.GraphOf(top).Subs[0], 0, env)
	if err != nil {
		t.Fatal(err)
	}
	if err := task0.Begin(); err != nil {
		t.Fatal(err)
	}
	w.tasks = []*Task{{Task: task0}}
	w.tasks[0].worker.bind(w)
	return w
}

// Timers of wall time go on after the machine's clock was put back.
func TestTimersAfterClockWasPutBack(t *testing.T) {
	ticks := 0
	b := topology.NewUnordered()
	b.Stream(words).Process("tick", func() ticker { return ticker{&ticks} }).To(words)
	w := clocked(t, b, engine.Env{})
	for _, back := range []time.Duration{0, time.Hour} {
		w.clock.now.Add(-back.Milliseconds())
		ticks = 0
		for range 10 {
			w.clock.now.Add(1000)
			w.punctuate()
		}
		if ticks < 9 {
			t.Errorf("clock put back by %v: %d ticks in 10 seconds", back, ticks)
		}
	}
}

// A task that waits for an empty input waits as long when the machine's clock is set meanwhile.
func TestWaitWhileClockIsSet(t *testing.T) {
	taken := 0
	b := topology.NewUnordered()
	b.Stream(words).Merge(b.Stream(topology.NewTopic("others", serde.String(), serde.String()))).
		Peek(func(string, string) { taken++ }).To(words)
	w := clocked(t, b, engine.Env{MaxIdle: time.Hour.Milliseconds()})
	task0 := w.tasks[0]
	for i := range task0.Sub.Inputs {
		task0.Start(i, 0, 0, meta.Meta{PartitionTime: -1})
	}
	task0.Add(0, []engine.Record{{Key: []byte("a"), Value: []byte("b"), Time: eventTime}}, 1, 1)
	for _, by := range []time.Duration{0, 10 * time.Hour, -20 * time.Hour} {
		w.clock.now.Add(by.Milliseconds())
		w.process()
	}
	if taken != 0 {
		t.Error("did not wait for the other input")
	}
}
