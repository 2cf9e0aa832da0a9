//go:build scenarios

package catalog

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/engine/replica"
	"github.com/kolkstreams/kolk/internal/engine/stores"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/store/memstore"
)

const stopApp = "app"

// stopWorld stands for the brokers and the workers of an example. Each topic has one partition.
type stopWorld struct {
	t     *testing.T
	group local.Group
	tasks []*local.Task
	logs  map[string][]engine.Record
	wall  int64
	lost  []string // the records that were too old
}

func newStopWorld(t *testing.T, c *Case, g *graph.Graph) *stopWorld {
	w := &stopWorld{t: t, wall: 2 * epoch, logs: make(map[string][]engine.Record)}
	w.group = local.Group{App: stopApp, Graph: g, Offsets: make(map[local.Partition]local.Offset),
		Count: func(string) int32 { return 1 }, Limit: func(local.Partition) int64 { return engine.NoLimit },
		End: func(p local.Partition) int64 { return int64(len(w.logs[p.Topic])) }}
	w.group.Surveyor.Plan = progress.New(g, func(*graph.Sub) int32 { return 1 })
	for _, r := range c.Bursts[0].Records {
		w.ok(w.Emit(r.Topic, 0, r.Key, r.Value, r.Time, nil))
	}
	w.open()
	return w
}

func (w *stopWorld) ok(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// Emit implements engine.Sink.
func (w *stopWorld) Emit(topic string, _ int32, key, value []byte, at int64, headers []engine.Header) error {
	r := engine.Record{Key: bytes.Clone(key), Value: bytes.Clone(value), Time: at, Offset: int64(len(w.logs[topic]))}
	for _, h := range headers {
		r.Headers = append(r.Headers, engine.Header{Key: strings.Clone(h.Key), Value: bytes.Clone(h.Value)})
	}
	w.logs[topic] = append(w.logs[topic], r)
	return nil
}

func (w *stopWorld) env() engine.Env {
	return engine.Env{App: stopApp, Context: w.t.Context(), Log: slog.New(slog.DiscardHandler),
		Partitions: w.group.Count, Wall: func() int64 { return w.wall }}
}

// open opens all tasks with empty disks.
func (w *stopWorld) open() {
	env := w.env()
	env.Output, env.HasOldEnds = w, true
	env.Dropped = func(d drops.Drop) {
		if reason := processor.Reason(d.Reason); reason == processor.Late || reason == processor.Expired {
			w.lost = append(w.lost, fmt.Sprint(d.Node, "@", d.Time-epoch))
		}
	}
	w.tasks = nil
	for _, s := range w.group.Graph.Subs {
		t := new(local.Task)
		w.ok(w.group.Open(t, s, 0, env, stopStorage{w, s}))
		w.tasks = append(w.tasks, t)
	}
}

// run lets the tasks do all that they can.
func (w *stopWorld) run() {
	for quiet := 0; quiet < 3; quiet++ {
		for _, t := range w.tasks {
			for _, i := range t.Started {
				log := w.logs[t.Sub.Inputs[i].Full(stopApp)]
				t.Add(i, slices.Clone(log[t.Inputs().Position(i):]), int64(len(log)), int64(len(log)))
			}
			n, err := t.Run(1000)
			if n > 0 {
				quiet = 0
			}
			w.ok(errors.Join(err, t.Prepare()))
			w.ok(w.group.Commit(t, w.writeRow, true))
		}
		_, _, err := w.group.Survey(w.group.Graph, w.tasks...)
		w.ok(err)
	}
}

// finish is run, and then leaves time for nudges.
func (w *stopWorld) finish() {
	for range 3 {
		w.run()
		w.wall += 20_000
	}
}

func (w *stopWorld) writeRow(d *state.Decl, key, value []byte, at int64) error {
	return w.Emit(graph.Changelog(stopApp, d), 0, key, value, at, stores.LogHeaders(d, value))
}

// results returns the sorted keys and values of a topic. The pause has changed their order, and
// when a TTL deletes a row.
func (w *stopWorld) results(topic string) (all []string) {
	for _, r := range w.logs[topic] {
		all = append(all, fmt.Sprintf("%x=%x", r.Key, r.Value))
	}
	slices.Sort(all)
	return all
}

func (w *stopWorld) hasOvertaken() bool {
	for _, o := range w.group.Offsets {
		m, err := meta.DecodeMeta(o.Metadata)
		w.ok(err)
		if m.Marked().Overtaken.IsSet {
			return true
		}
	}
	return false
}

// stopStorage restores a task from its changelogs.
type stopStorage struct {
	w   *stopWorld
	sub *graph.Sub
}

func (s stopStorage) log(slot int) []engine.Record {
	return s.w.logs[graph.Changelog(stopApp, s.sub.Stores[slot])]
}

func (stopStorage) Open(func(string) error) (state.Backend, error) { return memstore.New(), nil }
func (stopStorage) Discard(why string, _ bool) error               { return errors.New(why) }

func (s stopStorage) Bounds(slot int) (replica.Bounds, error) {
	return replica.Bounds{End: int64(len(s.log(slot)))}, nil
}

func (s stopStorage) Read(slot int, r replica.Range, take func([]engine.Record) error) (int64, error) {
	return r.End, take(slices.Clone(s.log(slot)[max(r.From, 0):r.End]))
}
