package globals

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/state"
)

// lookEvery keeps watchers from holding up the follower: each batch wakes all of them.
const lookEvery = 100 * time.Millisecond

// queried says how far queries see a table. That is behind the tasks while one of them processes
// an earlier record.
type queried struct {
	next    atomic.Pointer[[]int64] // by partition
	changed state.Signal
	// Queries see the offsets coming once they see the batch with this version.
	coming  []int64
	version int64
}

// publish is called by the follower after each change of the table.
func (t *table) publish() {
	q := t.queried
	last, applied := t.Versions()
	if q.coming == nil || applied == last {
		q.coming, q.version = slices.Clone(t.next), last
	}
	if applied < q.version {
		return
	}
	if old := q.next.Swap(new(q.coming)); old == nil || !slices.Equal(*old, q.coming) {
		q.changed.Raise()
	}
	q.coming = nil
}

func (q *queried) lacks(m state.Mark) bool {
	next := *q.next.Load()
	return int(m.Partition) >= len(next) || next[m.Partition] < m.Next
}

// Ask answers a query, also one that waits.
func (g *Tables) Ask(ctx context.Context, store string, q *state.Question, visit func(state.Found) bool) error {
	get := func(q *state.Question, visit func(state.Found) bool) error { return g.env.Globals.Ask(store, q, visit) }
	switch t := g.queried[store]; q.Op {
	case state.OpChange:
		var due time.Time
		return state.AwaitChange(ctx, *q, &t.changed, func(q *state.Question, visit func(state.Found) bool) error {
			retry.Sleep(ctx, time.Until(due))
			due = time.Now().Add(lookEvery)
			return get(q, visit)
		})
	case state.OpAwait:
		for next := t.changed.Next(); slices.ContainsFunc(q.After, t.lacks); next = t.changed.Next() {
			select {
			case <-next:
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		}
		return nil
	}
	return get(q, visit)
}

// Partitions returns how many partitions of a topic the tables read; 0 if none reads it.
func (g *Tables) Partitions(topic string) (n int32) {
	if g == nil {
		return 0
	}
	for _, t := range g.env.Graph.Globals {
		if t.Topic == topic {
			n = max(n, int32(len(*g.queried[t.Store.Name].next.Load())))
		}
	}
	return n
}
