//go:build scenarios

package starts

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/engine/replica"
	"github.com/kolkstreams/kolk/internal/engine/stores"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
	"github.com/kolkstreams/kolk/store/memstore"
)

const (
	app    = "app"
	epoch  = int64(1_700_000_000_000) // the start position; each partition has one older record
	minute = 60_000
)

var sources = []string{"in", "rows", "spare", "extra"}

// world stands for the brokers, and for the build that is deployed.
type world struct {
	t       *testing.T
	story   string
	shape   *shape
	build   build
	earlier build // before the last deploy

	logs    map[string][][]engine.Record
	offsets map[local.Partition]local.Offset
	trimmed map[local.Partition]bool
	now     int64 // event time
	// firstCounts has the partition count that each input had when a task first committed it.
	firstCounts map[string]int32
}

func newWorld(t *testing.T, s *shape) *world {
	w := &world{t: t, shape: s, now: epoch, logs: map[string][][]engine.Record{"out": {nil}},
		offsets: make(map[local.Partition]local.Offset), trimmed: make(map[local.Partition]bool),
		firstCounts: make(map[string]int32)}
	for _, topic := range sources {
		w.addPartition(topic)
		w.addPartition(topic)
	}
	w.send()
	return w
}

// then returns a copy of the world whose story goes on.
func (w *world) then(format string, args ...any) *world {
	c := *w
	c.story += fmt.Sprintf(format, args...) + "; "
	c.offsets, c.trimmed, c.firstCounts = maps.Clone(w.offsets), maps.Clone(w.trimmed), maps.Clone(w.firstCounts)
	c.logs = make(map[string][][]engine.Record)
	for topic, partitions := range w.logs {
		for _, records := range partitions {
			c.logs[topic] = append(c.logs[topic], slices.Clip(records))
		}
	}
	return &c
}

func (w *world) fail(format string, args ...any) {
	w.t.Helper()
	w.t.Fatalf("%s%s", w.story, fmt.Sprintf(format, args...))
}

func (w *world) ok(err error) {
	w.t.Helper()
	if err != nil {
		w.fail("%v", err)
	}
}

func (w *world) count(topic string) int32    { return int32(len(w.logs[topic])) }
func (w *world) end(p local.Partition) int64 { return int64(len(w.logs[p.Topic][p.Number])) }

func (w *world) addPartition(topic string) {
	w.logs[topic] = append(w.logs[topic], nil)
	w.ok(w.Emit(topic, w.count(topic)-1, []byte("old"), []byte("x"), epoch-1, nil))
}

// send gives each key a record in each source.
func (w *world) send() {
	w.now += minute
	for _, topic := range sources {
		for i := range int64(6) {
			key := fmt.Append(nil, "k", i)
			w.ok(w.Emit(topic, graph.Java.Partition(key, w.count(topic)), key, []byte("x"), w.now+i, nil))
		}
	}
}

// Emit implements engine.Sink. Records are visible at once, as under at-least-once.
func (w *world) Emit(topic string, partition int32, key, value []byte, at int64, headers []engine.Header) error {
	log := &w.logs[topic][max(partition, 0)]
	r := engine.Record{Key: bytes.Clone(key), Value: bytes.Clone(value), Time: at, Offset: int64(len(*log))}
	for _, h := range headers {
		r.Headers = append(r.Headers, engine.Header{Key: strings.Clone(h.Key), Value: bytes.Clone(h.Value)})
	}
	*log = append(*log, r)
	return nil
}

func (w *world) beginning(p local.Partition, at graph.Start) int64 {
	return int64(slices.IndexFunc(append(slices.Clip(w.logs[p.Topic][p.Number]), engine.Record{Time: at.At}),
		func(r engine.Record) bool { return r.Time >= at.At }))
}

// past implements upgrade.Past and upgrade.Topics.
type past struct {
	upgrade.Offsets
	w *world
}

func (p past) Find(_ context.Context, names []string) (map[string]upgrade.Topic, error) {
	found := make(map[string]upgrade.Topic)
	for _, name := range names {
		if n := p.w.count(name); n > 0 {
			found[name] = upgrade.Topic{Partitions: n, Log: meta.LogHash([16]byte{})}
		}
	}
	return found, nil
}

func (past) Created(_ context.Context, names []string) ([]string, error) { return names, nil }

func (p past) has(topic string, partitions []int32, is func(local.Partition) bool) bool {
	for n := range p.w.count(topic) {
		if (partitions == nil || slices.Contains(partitions, n)) && is(local.Partition{Topic: topic, Number: n}) {
			return true
		}
	}
	return false
}

func (p past) HasRecords(_ context.Context, topic string, partitions []int32) (bool, error) {
	return p.has(topic, partitions, func(at local.Partition) bool { return p.w.end(at) > 0 }), nil
}

func (p past) IsTrimmed(_ context.Context, topic string, partitions []int32) (bool, error) {
	return p.has(topic, partitions, func(at local.Partition) bool { return p.w.trimmed[at] }), nil
}

func (p past) Newest(_ context.Context, d *state.Decl, partition int32, _ int64, visit func(key, value []byte)) error {
	for _, r := range p.w.logs[graph.LogTopic(app, d)][partition] {
		visit(r.Key, r.Value)
	}
	return nil
}

func (p past) Unread(ctx context.Context) (out []upgrade.Unread, _ error) {
	all, err := p.Group(ctx)
	for _, o := range all {
		isFormer := strings.HasSuffix(o.Topic, "-repartition") && !p.w.graph().Reads(app, o.Topic)
		if isFormer && o.Next < p.w.end(local.Partition{Topic: o.Topic, Number: o.Partition}) {
			out = append(out, upgrade.Unread{Topic: o.Topic, Meta: o.Meta})
		}
	}
	return out, err
}

func (p past) Changelogs(context.Context) (names []string, _ error) {
	for topic := range p.w.logs {
		if name, ok := strings.CutSuffix(topic, "-changelog"); ok {
			names = append(names, strings.TrimPrefix(name, app+"-"))
		}
	}
	return names, nil
}

func (w *world) graph() *graph.Graph { return w.shape.graph(w.t, w.build) }

// instance is a start that was not refused.
type instance struct {
	*world
	group  *local.Group
	starts *upgrade.Starts
	tasks  []taskID
	yield  func(items int, isResumed bool) bool // see engine.Env
}

type taskID struct {
	sub       *graph.Sub
	partition int32
}

func (id taskID) String() string { return id.sub.TaskID(id.partition) }

// start creates the internal topics and compares the state, as an instance does. It opens no task.
func (w *world) start() (_ *instance, refusal error) {
	g, ctx := w.graph(), w.t.Context()
	x := &instance{world: w, group: &local.Group{App: app, Graph: g, Count: w.count, End: w.end, Offsets: w.offsets,
		Beginning: w.beginning, IsCaughtUp: true}}
	users := make(map[string]int32)
	for _, topic := range sources {
		users[topic] = w.count(topic)
	}
	found, err := upgrade.CountPartitions(ctx, g, app, users, past{x.group.Past(), w})
	w.ok(err)
	if len(found.Grown)+len(found.Changed)+len(found.Misfits) > 0 {
		return nil, errors.New("the partition counts do not fit")
	}
	counts := found.Counts
	for _, s := range g.Subs {
		for _, d := range s.Stores {
			counts[graph.Changelog(app, d)] = s.Tasks(app, counts)
		}
		for partition := range s.Tasks(app, counts) {
			x.tasks = append(x.tasks, taskID{s, partition})
		}
	}
	for topic, n := range counts {
		if w.count(topic) == 0 {
			w.logs[topic] = make([][]engine.Record, n)
		}
		if w.count(topic) != n {
			return nil, fmt.Errorf("%s has %d partitions instead of %d", topic, w.count(topic), n)
		}
	}
	result, err := upgrade.Compare(ctx, g, app, counts, past{x.group.Past(), w}, false)
	w.ok(err)
	x.starts = upgrade.NewStarts(g, app, func(topic string) int32 { return counts[topic] }, x.group.Past())
	x.group.Surveyor.Plan = progress.New(g, func(s *graph.Sub) int32 { return s.Tasks(app, counts) })
	return x, errors.Join(result.Faults...)
}

// storage restores a task from its changelogs.
type storage struct {
	*world
	taskID
}

func (s storage) log(slot int) []engine.Record {
	return s.logs[graph.Changelog(app, s.sub.Stores[slot])][s.partition]
}

func (storage) Open(func(string) error) (state.Backend, error) { return memstore.New(), nil }
func (storage) Discard(why string, _ bool) error               { return errors.New(why) }

func (s storage) Bounds(slot int) (replica.Bounds, error) {
	return replica.Bounds{End: int64(len(s.log(slot)))}, nil
}

func (s storage) Read(slot int, r replica.Range, take func([]engine.Record) error) (int64, error) {
	return r.End, take(slices.Clone(s.log(slot)[max(r.From, 0):r.End]))
}

// open opens a task, which makes its first commit.
func (x *instance) open(id taskID) *local.Task {
	ctx, t := x.t.Context(), new(local.Task)
	x.ok(upgrade.Task(ctx, x.graph(), app, id.sub, id.partition, past{x.group.Past(), x.world}, nil, false))
	x.ok(x.group.Open(t, id.sub, id.partition, engine.Env{App: app, Context: ctx, Log: slog.New(slog.DiscardHandler),
		Output: x.world, Partitions: x.count, Wall: func() int64 { return 2 * epoch }, MaxIdle: -1, Yield: x.yield,
		TopicID: func(string) (id [16]byte) { return id }}, storage{x.world, id}))
	for _, i := range t.Started {
		if topic := id.sub.Inputs[i].Full(app); x.firstCounts[topic] == 0 {
			x.firstCounts[topic] = x.count(topic)
		}
	}
	return t
}

func (x *instance) fetch(t *local.Task) {
	for _, i := range t.Started {
		log := x.logs[t.Sub.Inputs[i].Full(app)][t.Partition]
		t.Add(i, slices.Clone(log[t.Inputs().Position(i):]), int64(len(log)), int64(len(log)))
	}
}

// run lets a task process what it can.
func (x *instance) run(t *local.Task) (n int) {
	x.fetch(t)
	n, err := t.Run(1000)
	x.ok(errors.Join(err, t.Prepare()))
	return n
}

func (x *instance) commit(t *local.Task) {
	x.ok(x.group.Commit(t, func(d *state.Decl, key, value []byte, at int64) error {
		return x.Emit(graph.Changelog(app, d), t.Partition, key, value, at, stores.LogHeaders(d, value))
	}, true))
}

// settle runs all tasks until they have read everything, and deletes what was read of repartition
// topics. It leaves new records for the next start.
func (x *instance) settle() {
	var tasks []*local.Task
	for _, id := range x.tasks {
		tasks = append(tasks, x.open(id))
	}
	for quiet := 0; quiet < 3; quiet++ {
		for _, t := range tasks {
			if x.run(t) > 0 {
				quiet = 0
			}
			x.commit(t)
		}
		_, _, err := x.group.Survey(x.graph(), tasks...)
		x.ok(err)
	}
	for p, o := range x.offsets {
		x.trimmed[p] = o.Next > 0 && strings.HasSuffix(p.Topic, "-repartition")
	}
	x.send()
}

// save returns the manifest of a savepoint.
func (w *world) save() *savepoint.Manifest {
	m := &savepoint.Manifest{Application: app}
	for name := range w.logs {
		t := &savepoint.Topic{Name: name}
		if store, ok := strings.CutSuffix(name, "-changelog"); ok {
			t.Store = strings.TrimPrefix(store, app+"-")
		}
		for n := range w.count(name) {
			p := local.Partition{Topic: name, Number: n}
			saved := savepoint.Partition{End: w.end(p), Next: -1}
			if o, ok := w.offsets[p]; ok {
				saved.Next, saved.Metadata = o.Next, o.Metadata
			}
			saved.Records = saved.End - max(saved.Next, 0)
			t.Partitions = append(t.Partitions, saved)
		}
		m.Topics = append(m.Topics, t)
	}
	return m
}
