package local

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/global"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/order"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/engine/replica"
	"github.com/kolkstreams/kolk/internal/state"
)

// Range is a range of offsets, without End.
type Range struct{ From, End int64 }

// Config describes a Replay.
type Config struct {
	Graph *graph.Graph
	// Env has the application's name, context, logger, partition counts, wall clock and policies.
	Env    engine.Env
	Memory int64
	// Disk opens an empty backend.
	Disk func() (state.Backend, error)
	// Ranges says what is read of users' topics, those of global tables included.
	Ranges map[Partition]Range
	// Fetch returns the first records of a range, and the offset after them.
	Fetch func(Partition, Range) (recs []engine.Record, next int64, err error)
	// Loads has, for tables that are loaded first, the offsets up to which the application did that.
	Loads map[Partition]int64
	// Offsets, Saved and Unread are those of a savepoint, or nil. Saved visits a changelog, and Unread
	// the records of a repartition topic that are not done. The offsets must have no cursors.
	Offsets map[Partition]Offset
	Saved   func(Partition, func(*engine.Record) error) error
	Unread  func(*graph.Input, func(partition int32, r *engine.Record) error) error
	Order   Order
	// Until has, by task, the engine.Stop.Until that keeps the same records waiting as in the
	// application. It may be changed before each Advance.
	Until map[string]int64
	// Overlaps lets look-ups make as many calls at once as in an application. Without it, each call
	// ends before the next record is taken.
	Overlaps bool
	Hooks
}

// Order says in which order the records of different partitions meet. With the zero Order, all are
// taken by event time, and each is processed to the end before the next.
type Order struct {
	// MergesNothing commits after each record, so that Hooks get each value that a row passes through.
	MergesNothing bool
	// Disorder, unless it is 0, brings the watermarks up to date before a record that is at least so
	// many ms behind its partition. The record is then as late as in a live application.
	Disorder int64
	// FreesNewClocks lets a clock follow its watermark if the goal has no time for it. The operator
	// then closes the windows of the past, although it has got no record in the application. The
	// clock does not pass a backlog upstream.
	FreesNewClocks bool
	// Rows and Streams are users' topics. A record of Rows goes first, whatever its event time, if its
	// timestamp says that it was written before the next records of all Streams.
	Rows, Streams []string
}

// Hooks see what a Replay does. Each may be nil, and must copy the bytes that it keeps.
type Hooks struct {
	// Row gets the changelog records.
	Row func(partition int32, d *state.Decl, key, value []byte, at int64) error
	// Output gets the records for users' topics, and Sent those for repartition topics.
	Output  func(topic string, r engine.Record) error
	Sent    func(to *graph.Input, r engine.Record, from Origin)
	Dropped func(drops.Drop, Origin)
	Missed  func(drops.Drop) // as in engine.Env
	// Produced is Output with the partition, which is -1 if any will do.
	Produced func(topic string, partition int32, r engine.Record) error
	// Queued gets each record of a sorted topic, and the first offset there that is not done.
	Queued func(p Partition, r *engine.Record, next int64) error
	// Step is called after each record. With it, operators hold nothing back until a commit.
	Step func(*Task, *engine.Rec, Origin) error
}

// Open opens all tasks and loads the global tables.
func Open(c Config) (*Replay, error) {
	r := &Replay{Config: c, queues: make(map[string][]*queue), reached: order.Unordered().Place}
	r.group = Group{App: c.Env.App, Graph: c.Graph, Count: c.Env.Partitions, End: r.end, Limit: r.limit,
		Offsets: make(map[Partition]Offset)}
	r.group.Surveyor = progress.Surveyor{Plan: progress.New(c.Graph, r.tasksOf), MaxAhead: c.Env.MaxAhead}
	r.reach(order.Unordered().Place)
	maps.Copy(r.group.Offsets, c.Offsets)
	r.Env.Budget, r.Env.Globals = state.NewBudget(c.Memory/4), make(map[string]*global.Table)
	// This leaves no room for Bloom filters, which would come on top of Memory.
	r.Env.Budget.Reserve(r.Env.Budget.Limit() * 3 / 2)
	r.Env.MaxIdle, r.Env.CloseIdle = -1, 0 // the replay decides what comes next, and how far clocks go
	r.Env.HasOtherProducers, r.Env.IsReplay = true, true
	r.Env.Yield = func(items int, _ bool) bool { return items >= checkEvery }
	if c.Overlaps && c.Step == nil {
		r.overlapCalls()
	}
	if err := r.open(); err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return r, nil
}

func (r *Replay) open() error {
	for _, table := range r.Graph.Globals {
		if err := r.loadGlobal(table); err != nil {
			return fmt.Errorf("global table %q: %w", table.Store.Name, err)
		}
	}
	for _, sub := range r.Graph.Subs {
		for p := range r.tasksOf(sub) {
			if err := r.openTask(sub, p); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *Replay) tasksOf(sub *graph.Sub) (n int32) {
	for _, in := range sub.Inputs {
		n = max(n, r.group.Count(in.Full(r.Env.App)))
	}
	return n
}

func (r *Replay) openTask(sub *graph.Sub, partition int32) error {
	t := &running{replay: r, index: notInHeap, byInput: make([]*queue, len(sub.Inputs))}
	env := r.Env
	env.Output = t
	env.Missed = r.Missed
	if r.Dropped != nil {
		env.Dropped = func(d drops.Drop) { r.Dropped(d, t.origin()) }
	}
	if r.Step != nil {
		env.Trace = func(rec *engine.Rec) func(error) { t.last, t.lastRec = t.origin(), *rec; return nil }
	}
	if r.callEnded != nil && slices.ContainsFunc(sub.Nodes, makesCalls) {
		t.taken, env.Trace = make(map[taken]Origin), t.noteTaken
	}
	if err := r.group.Open(&t.Task, sub, partition, env, storage{r, sub, partition}); err != nil {
		return err
	}
	r.tasks = append(r.tasks, t)
	t.Inputs().SetQueueMemory(int(r.Memory/8) / len(r.Graph.Inputs()) / int(r.tasksOf(sub)))
	for _, i := range t.Started {
		in := sub.Inputs[i]
		q := &queue{Partition: Partition{in.Full(env.App), partition}, task: t, input: i}
		if t.byInput[i] = q; in.Repartition {
			t.internal, r.queues[q.Topic] = append(t.internal, q), append(r.queues[q.Topic], q)
		} else if !in.IsInternal() {
			t.sources = append(t.sources, q)
			if t.Inputs().PartitionTime(i) < 0 { // else the offset of the savepoint has the load
				t.Inputs().LoadUpTo(i, r.Loads[q.Partition])
			}
			t.Add(i, nil, r.Ranges[q.Partition].From, -1)
		}
	}
	return nil
}

func (r *Replay) openBackend() (state.Backend, error) {
	b, err := r.Disk()
	if err == nil {
		r.backends = append(r.backends, b)
	}
	return b, err
}

func (r *Replay) loadGlobal(table *graph.GlobalTable) error {
	backend, err := r.openBackend()
	if err != nil {
		return err
	}
	g, err := global.Open(r.Env.Context, table, state.Env{Backend: backend, Budget: r.Env.Budget})
	if err != nil {
		return err
	}
	g.SetSkips(r.Env.SkipRecords, [16]byte{})
	r.Env.Globals[table.Store.Name] = g
	return replica.Load(backend, host{}.Explain, func(to state.Loader) (_ []byte, err error) {
		for n := range r.group.Count(table.Topic) {
			p := Partition{table.Topic, n}
			for left := r.Ranges[p]; left.From < left.End && err == nil; {
				var recs []engine.Record
				recs, left.From, err = r.Fetch(p, left)
				for i := 0; i < len(recs) && err == nil; i++ {
					var dropped string
					if dropped, err = g.Check(n, &recs[i]); err == nil && dropped == "" {
						err = g.Load(to, &recs[i])
					}
				}
			}
		}
		return []byte("{}"), err
	})
}

// Close closes tasks and backends. It writes no checkpoint.
func (r *Replay) Close() (err error) {
	for _, t := range r.tasks {
		err = errors.Join(err, t.Close())
		t.Release()
	}
	for _, b := range r.backends {
		err = errors.Join(err, b.Close(false))
	}
	return err
}

// storage restores a task from the savepoint.
type storage struct {
	*Replay
	sub       *graph.Sub
	partition int32
}

func (s storage) Open(func(string) error) (state.Backend, error) {
	return s.openBackend()
}

func (storage) Discard(why string, _ bool) error { return errors.New(why) }

func (s storage) Bounds(int) (b replica.Bounds, _ error) {
	if s.Saved != nil {
		b.End = math.MaxInt32 // Read goes to the end of the file
	}
	return b, nil
}

func (s storage) Read(slot int, r replica.Range, take func([]engine.Record) error) (int64, error) {
	one := make([]engine.Record, 1)
	log := Partition{graph.LogTopic(s.Env.App, s.sub.Stores[slot]), s.partition}
	return r.End, s.Saved(log, func(rec *engine.Record) error {
		one[0] = *rec
		return take(one)
	})
}
