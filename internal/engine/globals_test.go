//go:build scenarios

package engine

import (
	"context"
	"errors"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/global"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/store/memstore"
)

// A reader that is left behind would keep a snapshot of the table's disk for good.
func TestTaskLeavesNoReaderOfAGlobalTable(t *testing.T) {
	palette := store.NewKeyValue("palette", serde.String(), serde.String(), store.FiniteKeys(1000))
	disk := &countedSnapshots{Backend: memstore.New()}
	table, err := global.Open(t.Context(), &graph.GlobalTable{Store: state.Of(palette),
		Check: func(context.Context) (graph.RowCheck, error) { return nil, nil }}, state.Env{Backend: disk})
	if err != nil {
		t.Fatal(err)
	}
	var failure error
	sub := &graph.Sub{Nodes: []*graph.Node{{Globals: []string{"palette"}}},
		Build: func(*Context) error { return failure }}
	env := Env{Globals: map[string]*global.Table{"palette": table}}
	task, err := Open(sub, 0, env)
	if err != nil {
		t.Fatal(err)
	}
	if err := task.Rollback(); err != nil || disk.open != 1 {
		t.Errorf("%d snapshots after a rollback: %v", disk.open, err)
	}
	task.Release()
	failure = errors.New("no")
	if _, err := Open(sub, 0, env); err == nil || disk.open != 0 {
		t.Errorf("%d snapshots without a task: %v", disk.open, err)
	}
}

type countedSnapshots struct {
	state.Backend
	open int
}

func (c *countedSnapshots) Snapshot() state.Snapshot {
	c.open++
	return countedSnapshot{c.Backend.Snapshot(), c}
}

type countedSnapshot struct {
	state.Snapshot
	of *countedSnapshots
}

func (s countedSnapshot) Release() {
	s.of.open--
	s.Snapshot.Release()
}
