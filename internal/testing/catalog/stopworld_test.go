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
	c     *Case
	story string
	group local.Group
	tasks []*local.Task
	logs  map[string][]engine.Record
	at    map[string]int64 // the offsets of the pause, or nil
	wall  int64
	lost  []string // the records that were too old

	fetchesOnlySources bool
}

func newStopWorld(t *testing.T, c *Case, g *graph.Graph) *stopWorld {
	w := &stopWorld{t: t, c: c, story: "without a stop", wall: 2 * epoch, logs: make(map[string][]engine.Record)}
	w.group = local.Group{App: stopApp, Graph: g, Offsets: make(map[local.Partition]local.Offset),
		Count: func(string) int32 { return 1 }, Limit: func(p local.Partition) int64 { return w.limit(p.Topic) },
		End: func(p local.Partition) int64 { return int64(len(w.logs[p.Topic])) }}
	w.group.Surveyor.Plan = progress.New(g, func(*graph.Sub) int32 { return 1 })
	for _, r := range c.Bursts[0].Records {
		w.ok(w.Emit(r.Topic, 0, r.Key, r.Value, r.Time, nil))
	}
	w.open()
	return w
}

func (w *stopWorld) fail(format string, args ...any) {
	w.t.Helper()
	w.t.Fatalf("%s: %s", w.story, fmt.Sprintf(format, args...))
}

func (w *stopWorld) ok(err error) {
	w.t.Helper()
	if err != nil {
		w.fail("%v", err)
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

func (w *stopWorld) limit(topic string) int64 {
	if at, ok := w.at[topic]; ok {
		return at
	}
	return engine.NoLimit
}

// stopAt pauses at some offsets as a user does. Nil resumes.
func (w *stopWorld) stopAt(at map[string]int64) {
	w.at = at
	for _, t := range w.tasks {
		_, err := t.StopAt(w.stopOf(t))
		w.ok(err)
	}
}

func (w *stopWorld) stopOf(t *local.Task) (stop engine.Stop) {
	for i := 0; w.at != nil && i < len(t.Sub.Inputs); i++ {
		stop.Cut, stop.Offsets = engine.Anywhere, append(stop.Offsets, w.limit(t.Sub.Inputs[i].Full(stopApp)))
	}
	return stop
}

// run lets the tasks do all that they can.
func (w *stopWorld) run() {
	for quiet := 0; quiet < 3; quiet++ {
		for _, t := range w.tasks {
			for _, i := range t.Started {
				if w.fetchesOnlySources && t.Sub.Inputs[i].HasUpstream() {
					continue
				}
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

func (w *stopWorld) committed(topic string) int64 {
	return w.group.Offsets[local.Partition{Topic: topic}].Next
}

func (w *stopWorld) results(topic string) (all []string) {
	for _, r := range w.logs[topic] {
		all = append(all, fmt.Sprintf("%x=%x@%d", r.Key, r.Value, r.Time-epoch))
	}
	return all
}

func (w *stopWorld) metaOf(t *local.Task) (all []meta.Meta) {
	for _, o := range t.Offsets() {
		m, err := meta.DecodeMeta(o.Metadata)
		w.ok(err)
		all = append(all, m)
	}
	return all
}

func (w *stopWorld) hasOvertaken() bool {
	return slices.ContainsFunc(w.tasks, func(t *local.Task) bool { return w.metaOf(t)[0].Marked().Overtaken.IsSet })
}

// dropMarks removes what hasOvertaken looks for from the committed offsets.
func (w *stopWorld) dropMarks() {
	for p, o := range w.group.Offsets {
		m, err := meta.DecodeMeta(o.Metadata)
		w.ok(err)
		m.Marks.Overtaken = meta.Number{}
		w.group.Offsets[p] = local.Offset{Next: o.Next, Metadata: m.Encode()}
	}
}

func (w *stopWorld) clocks() map[string]int64 { return w.clocksOf(w.tasks) }

func (w *stopWorld) clocksOf(tasks []*local.Task) map[string]int64 {
	all := make(map[string]int64)
	for _, t := range tasks {
		for name, at := range t.Clocks().View().ClocksIn(w.metaOf(t)) {
			all[name] = max(at-epoch, -1)
		}
	}
	return all
}

// storedRows has the last value of each row, by store and key.
type storedRows map[string]string

func (s storedRows) write(d *state.Decl, key, value []byte) {
	name := d.Name + "/" + string(key)
	s[name] = string(value)
	if value == nil {
		delete(s, name)
	}
}

func (w *stopWorld) rows() storedRows {
	rows := make(storedRows)
	for _, s := range w.group.Graph.Subs {
		for _, d := range s.Stores {
			for _, r := range w.logs[graph.Changelog(stopApp, d)] {
				rows.write(d, r.Key, r.Value)
			}
		}
	}
	return rows
}

// replay recomputes the last commit of the tasks, which must be stopped.
func (w *stopWorld) replay() (rows storedRows, clocks map[string]int64) {
	rows = make(storedRows)
	c := local.Config{Graph: w.group.Graph, Env: w.env(), Memory: 1 << 20, Ranges: make(map[local.Partition]local.Range),
		Disk: func() (state.Backend, error) { return memstore.New(), nil },
		Fetch: func(p local.Partition, r local.Range) ([]engine.Record, int64, error) {
			return slices.Clone(w.logs[p.Topic][r.From:r.End]), r.End, nil
		}}
	c.Row = func(_ int32, d *state.Decl, key, value []byte, _ int64) error {
		rows.write(d, key, value)
		return nil
	}
	goal := local.Goal{Offsets: make(map[local.Partition]int64), Clocks: make(map[string][]meta.Meta)}
	for _, in := range c.Graph.Inputs() {
		if p := (local.Partition{Topic: in.Name}); !in.IsInternal() {
			c.Ranges[p], goal.Offsets[p] = local.Range{End: w.group.End(p)}, w.committed(in.Name)
		}
	}
	for _, t := range w.tasks {
		goal.Clocks[t.ID] = w.metaOf(t)
	}
	r, err := local.Open(c)
	w.ok(err)
	w.ok(r.Advance(goal))
	clocks = w.clocksOf(slices.Collect(r.Tasks))
	w.ok(r.Close())
	return rows, clocks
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
