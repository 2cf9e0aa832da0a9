//go:build scenarios

package replica

import (
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/store/memstore"
	"github.com/kolkstreams/kolk/topology"
)

// unreadable is a backend that cannot be scanned for a while.
type unreadable struct {
	*memstore.Store
	err error
}

func (u *unreadable) Scan(slot uint16, from, to []byte, reverse bool, visit func(key, value []byte) bool) error {
	if u.err != nil {
		return u.err
	}
	return u.Store.Scan(slot, from, to, reverse, visit)
}

// quiet is topics and changelogs that no checkpoint depends on.
type quiet struct{ Log }

func (quiet) Count(string) int32                            { return 1 }
func (quiet) HexID(topic string) string                     { return topic }
func (quiet) TombstoneLife(string) time.Duration            { return time.Hour }
func (quiet) Retry(f func() error) error                    { return f() }
func (quiet) Checkpointed(int, int64, time.Duration, error) {}

// A checkpoint cannot clear the rows of a store that is gone. The rows that it has frozen must not
// be missing from the next checkpoint, which goes further.
func TestCheckpointKeepsItsRowsIfItCannotClear(t *testing.T) {
	b := topology.NewUnordered()
	b.Stream(topology.NewTopic("words", serde.String(), serde.String())).
		GroupByKey().Count("counts", store.FiniteKeys(10))
	disk := &unreadable{Store: memstore.New()}
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	r := New(Config{App: "app", Sub: graph.GraphOf(top).Subs[0], Topics: quiet{},
		Logger: slog.New(slog.DiscardHandler)}, 0)
	r.disk = disk
	if err := r.Open(quiet{}, nil); err != nil {
		t.Fatal(err)
	}
	task0, err := r.Start(engine.Env{Context: t.Context(), Partitions: quiet{}.Count})
	if err != nil {
		t.Fatal(err)
	}
	r.isFilled = true
	r.removed = map[string]meta.CheckpointStore{"gone": {Next: -1, Location: meta.Location{Slot: 9}}}
	rows := task0.Stores().All()[0]
	state.Typed(rows).(store.KeyValue[string, int64]).Put("a", 1)
	if err := rows.Flush(func(_, _ []byte, _ int64) error { return nil }); err != nil {
		t.Fatal(err)
	}
	rows.Committed()
	r.Advance(0, 1)
	disk.err = errors.New("the disk does not answer")
	_ = r.Checkpoint()
	disk.err = nil
	if err := r.Checkpoint(); err != nil {
		t.Fatal(err)
	}
	saved, err := meta.DecodeCheckpoint(disk.Data())
	if err != nil {
		t.Fatal(err)
	}
	if _, hasRow, err := disk.Get(0, []byte("a"), nil); !hasRow || err != nil || saved.Stores["counts"].Next != 1 {
		t.Errorf("the disk has the row: %v, %v; and goes up to %+v", hasRow, err, saved.Stores)
	}
	if len(r.removed) > 0 {
		t.Error("the rows of the store that is gone are still there")
	}
}
