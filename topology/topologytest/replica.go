package topologytest

import (
	"fmt"
	"math"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/replica"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/store/memstore"
)

// host gives the replica of a task its topics, changelogs and disk.
type host struct {
	d *Driver
	t *task
}

func (h host) Count(topic string) int32         { return h.d.partitions(topic) }
func (host) HexID(topic string) string          { return topic }
func (host) TombstoneLife(string) time.Duration { return math.MaxInt64 }

func (h host) Bounds(slot int) (replica.Bounds, error) {
	l, _ := h.d.changelog(h.t.replica.Sub.Stores[slot], h.t.replica.Partition)
	return replica.Bounds{End: l.end(h.t.replica.Partition)}, nil
}

// Read compacts a changelog that is read from its beginning.
func (h host) Read(slot int, r replica.Range, take func([]engine.Record) error) (int64, error) {
	decl := h.t.Sub.Stores[slot]
	l, _ := h.d.changelog(decl, h.t.Partition)
	recs := l.from(h.t.Partition, max(0, r.From), r.End)
	if r.From <= 0 && compacts(decl) {
		recs = compacted(recs)
	}
	return r.End, take(recs)
}

func (host) Load(_ []int, _ func() float64, load func() error) error { return load() }
func (host) Retry(f func() error) error                              { return f() }
func (host) Lost(int, replica.Bounds, bool)                          {}
func (host) Checkpointed(int, time.Duration, error)                  {}

func (h host) Open(func(string) error) (state.Backend, error) { return h.t.disk.Open(), nil }

func (h host) Discard(string, bool) error {
	h.t.disk = memstore.NewDisk()
	return nil
}

func (host) IsDamaged(state.Backend) bool { return false }
func (host) Explain(err error) error      { return err }
func (host) SetLabel([]byte, int64)       {}
func (host) Label() []byte                { return nil }

// restore opens the stores of a task and fills them, as an application does.
func (d *Driver) restore(t *task, sub *engine.Sub, partition int32, env engine.Env) error {
	h := host{d, t}
	t.replica = replica.New(replica.Config{App: Application, Sub: sub, Partition: partition, Topics: h, Disk: h,
		Pending: math.MaxInt64, RemovedLife: math.MaxInt64, Logger: env.Log}, 0)
	if err := t.replica.Open(h, d.committed(sub, partition)); err != nil {
		return err
	}
	ranges, err := t.replica.Plan()
	if err != nil {
		return err
	}
	if t.Task, err = t.replica.Start(env); err != nil {
		return err
	}
	if err := t.replica.CatchUp(ranges, time.Time{}); err != nil {
		return fmt.Errorf("task %s: %w", t.ID, err)
	}
	return nil
}
