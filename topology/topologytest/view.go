package topologytest

import (
	"context"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
)

// view gives readers the open stores of a declaration. It implements state.View.
type view struct {
	d    *Driver
	decl *state.Decl
}

func (v view) Err() error { return nil }

func (v view) App() string { return Application }

func (v view) Topic() string {
	if v.d.openGlobal(v.decl.Name) != nil {
		return v.decl.Source
	}
	return graph.Changelog(Application, v.decl)
}

func (v view) Partitions(topic string) int32 { return v.d.partitions(topic) }

func (v view) Tasks() (n int32) {
	if v.d.openGlobal(v.decl.Name) != nil {
		return 1
	}
	for _, t := range v.d.tasks {
		if t.StoreNamed(v.decl.Name) != nil {
			n++
		}
	}
	return n
}

func (v view) Ask(_ context.Context, partition int32, q *state.Question, visit func(state.Found) bool) error {
	if g := v.d.openGlobal(v.decl.Name); g != nil {
		return state.Ask(g.Live(), q, -1, visit)
	}
	for _, t := range v.d.tasks {
		if s := t.StoreNamed(v.decl.Name); s != nil && t.Partition == partition {
			return state.Ask(s, q, t.CommittedTime(), visit)
		}
	}
	return state.ErrMoved
}

func (v view) Owner(int32) (state.Owner, error) {
	return state.Owner{Process: Application + "-test", IsHere: true}, nil
}
