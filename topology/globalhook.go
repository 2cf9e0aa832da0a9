package topology

import (
	"context"
	"fmt"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
)

// OnChange adds a hook that follows the table in each instance, for example to keep an index in
// memory. It returns t.
//
// At each start, f gets every row before the App is ready, including the rows from the local disk.
// Then it gets each record of the topic, in the order of its partition, once queries see it. row is
// nil for a delete; f may keep it. f does not see deletes from before the start, so it cannot keep
// an external database up to date.
//
// Calls come one at a time, and all global tables of the instance wait for them. A record counts as
// lag until they have returned. So f must be quick, and must not wait for a store.Token. A panic in
// f ends Run with an error. Commands that recompute results, such as reconcile, do not call f, so
// operators must not depend on its effects.
//
// In topologytest, f is called once for each record, and not again after Restart or Abort.
func (t GlobalTable[K, V]) OnChange(f func(key K, row *V)) GlobalTable[K, V] {
	if t.g == nil {
		return t
	}
	t.g.b.open("OnChange")
	if t.g.b.built == nil {
		t.g.global.source.needs(f != nil)
		t.g.hooks = append(t.g.hooks, f)
		t.g.global.onChange = t.g.bindHooks
	}
	return t
}

// bindHooks implements graph.GlobalTable.OnChange.
func (g *globalTable[K, V]) bindHooks(ctx context.Context) (graph.RowHook, error) {
	t := g.topic
	keys, err := serde.Bind(ctx, typed[K](t.key.s), serde.Target{Topic: t.name, Key: true, Use: serde.Copies})
	if err != nil {
		return nil, &state.Unbound{Topic: t.name, Key: true, Err: err}
	}
	values, err := serde.Bind(ctx, typed[V](t.value.s), serde.Target{Topic: t.name, Use: serde.Copies})
	if err != nil {
		return nil, &state.Unbound{Topic: t.name, Err: err}
	}
	return func(key, value []byte) (func(), error) {
		k, err := keys.Decode(key)
		if err != nil {
			return nil, fmt.Errorf("decode key: %w", err)
		}
		rows := make([]*V, len(g.hooks)) // one each, since a hook may change its row
		for i := 0; value != nil && i < len(rows); i++ {
			v, err := values.Decode(value)
			if err != nil {
				return nil, fmt.Errorf("decode value: %w", err)
			}
			rows[i] = &v
		}
		return func() {
			for i, f := range g.hooks {
				f(k, rows[i])
			}
		}, nil
	}, nil
}
