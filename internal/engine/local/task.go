// Package local runs the tasks of a topology in one goroutine, without a Kafka client. Group opens,
// runs and commits them, and gives them surveys. topologytest feeds a Group from topics in
// memory, and Replay feeds one from a log of any length.
package local

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/engine/replica"
	"github.com/kolkstreams/kolk/internal/state"
)

// Partition is a partition of a topic.
type Partition struct {
	Topic  string
	Number int32
}

// String returns the partition as messages name it.
func (p Partition) String() string { return fmt.Sprintf("%s/%d", p.Topic, p.Number) }

// Offset is a committed offset.
type Offset struct {
	Next     int64
	Metadata string
}

// Group stands for the consumer group and the brokers.
type Group struct {
	App     string
	Graph   *graph.Graph
	Count   func(topic string) int32
	End     func(Partition) int64
	Offsets map[Partition]Offset
	// Beginning returns the offset to which a start position leads. If it is nil, that is always 0.
	Beginning func(Partition, graph.Start) int64
	// ReadsUncommitted is set if all tasks share a transaction, and read what that has written.
	ReadsUncommitted bool
	// IsCaughtUp gives a survey to all tasks, as the nudges of an idle application would.
	IsCaughtUp bool
	// Limit returns how far a partition is read, as in a pause. It may be nil.
	Limit    func(Partition) int64
	Surveyor progress.Surveyor // its Plan is that of all tasks

	times map[Partition]decoded
}

// Task is a task of the engine with its stores.
type Task struct {
	*engine.Task
	Replica *replica.Replica
	Started []int // the inputs that have the task's partition
}

// Storage is the disk of a task, and its changelogs by index of the store.
type Storage interface {
	Open(beforeWipe func(why string) error) (state.Backend, error)
	Discard(why string, isLastCopy bool) error
	Bounds(slot int) (replica.Bounds, error)
	Read(slot int, r replica.Range, take func([]engine.Record) error) (next int64, err error)
}

// host completes a Storage for package replica.
type host struct {
	Storage
	group *Group
}

func (h host) Count(topic string) int32                              { return h.group.Count(topic) }
func (host) HexID(topic string) string                               { return topic }
func (host) TombstoneLife(string) time.Duration                      { return math.MaxInt64 }
func (host) Load(_ []int, _ func() float64, load func() error) error { return load() }
func (host) Retry(f func() error) error                              { return f() }
func (host) Lost(int, replica.Bounds)                                {}
func (host) Checkpointed(int, int64, time.Duration, error)           {}
func (host) IsDamaged(state.Backend) bool                            { return false }
func (host) Explain(err error) error                                 { return err }
func (host) SetLabel([]byte, int64)                                  {}
func (host) Label() []byte                                           { return nil }

// Committed returns the committed offsets of a task's inputs.
func (g *Group) Committed(sub *graph.Sub, partition int32) ([]meta.Committed, error) {
	out := make([]meta.Committed, len(sub.Inputs))
	for i, in := range sub.Inputs {
		var err error
		out[i], err = g.at(Partition{in.Full(g.App), partition})
		if err != nil {
			return out, fmt.Errorf("offset of input %s: %w", in.Name, err)
		}
	}
	return out, nil
}

// Open restores the stores of t and starts it, as an application does. t has a Replica even after
// an error.
func (g *Group) Open(t *Task, sub *graph.Sub, partition int32, env engine.Env, s Storage) error {
	env.Plan = g.Surveyor.Plan
	h, pending := host{s, g}, int64(math.MaxInt64)
	if limit := env.Budget.Limit(); limit > 0 {
		pending = limit / 4
	}
	t.Replica = replica.New(replica.Config{App: g.App, Sub: sub, Partition: partition, Topics: h, Disk: h,
		Pending: pending, RemovedLife: math.MaxInt64, Logger: env.Log}, 0)
	committed, err := g.Committed(sub, partition)
	if err != nil {
		return err
	}
	env.Former, err = g.starts().Clocks(env.Context, sub, partition)
	if err != nil {
		return err
	}
	if err := t.Replica.Open(h, committed); err != nil {
		return err
	}
	ranges, err := t.Replica.Plan()
	if err != nil {
		return err
	}
	if t.Task, err = t.Replica.Start(env); err != nil {
		return err
	}
	if err := t.Replica.CatchUp(ranges, time.Time{}); err != nil {
		return fmt.Errorf("task %s: %w", t.ID, err)
	}
	for i, in := range sub.Inputs {
		if partition < g.Count(in.Full(g.App)) {
			t.Started = append(t.Started, i)
		}
	}
	if err := g.Seek(t); err != nil {
		return err
	}
	return t.Begin()
}

// Seek starts the inputs of a task where an application would. It then commits a list of the task's
// stores, as an application does.
func (g *Group) Seek(t *Task) error {
	starts := g.starts()
	for _, i := range t.Started {
		at, err := starts.Input(t.Env().Context, t.Sub, t.Sub.Inputs[i], t.Partition)
		if err != nil {
			return err
		}
		t.Start(i, at.Next, at.Next, at.Meta)
	}
	g.commitOffsets(t)
	return nil
}

// BeginLoads takes the present ends of tables for those of the first start: see
// topology.Topic.LoadFirst.
func (g *Group) BeginLoads(t *Task) {
	for _, i := range t.Started {
		if in := t.Sub.Inputs[i]; in.Load != graph.LoadsNothing {
			t.Inputs().LoadUpTo(i, g.End(Partition{in.Full(g.App), t.Partition}))
			g.commitOffsets(t)
		}
	}
}

// Run lets a task process up to most records or steps, and returns their number.
func (t *Task) Run(most int) (n int, err error) {
	for now := t.Env().Wall(); n < most; n++ {
		if did, err := t.Process(now); !did || err != nil {
			return n, err
		}
	}
	return n, nil
}

// Write takes a changelog record.
type Write func(d *state.Decl, key, value []byte, at int64) error

// Commit commits what a task has done. Unless isAcknowledged, the task does not learn of it, as in
// a crash.
func (g *Group) Commit(t *Task, write Write, isAcknowledged bool) error {
	if err := t.Flush(write); err != nil {
		return err
	}
	if g.commitOffsets(t); !isAcknowledged {
		return nil
	}
	return t.Committed()
}

func (g *Group) commitOffsets(t *Task) { g.noteOffsets(g.Offsets, t, t.Offsets()) }

func (g *Group) noteOffsets(to map[Partition]Offset, t *Task, offsets []engine.InputOffset) {
	for _, c := range offsets {
		if slices.Contains(t.Started, c.Input) {
			to[Partition{t.Sub.Inputs[c.Input].Full(g.App), t.Partition}] = Offset{c.Next, c.Metadata}
		}
	}
}
