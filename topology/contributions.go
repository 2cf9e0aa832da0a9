package topology

import (
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/rows"
	"github.com/kolkstreams/kolk/serde"
)

// This file declares the stores in which a grouped table keeps what each row has sent to its group:
// see operator.Contributions.

// addContributions declares the store before a repartition topic. owner is nil for a Shared one.
func (x *groupedRows) addContributions(sink *node, name string, owner *state.Decl) *storeRef {
	d := &state.Decl{Name: name + "-contributions", Place: sink.run.Place, Layout: state.Layout{HasContributions: true}}
	ref := &storeRef{decl: d, node: sink}
	ref.complete = func() {
		if problem := badName(d.Name); problem != "" && badName(name) == "" {
			x.b.faults.add(sink.id, d.Name, problem, nameRemedy, d.Place)
		}
		describeContributions(d, x.table.bases(), owner)
	}
	x.b.stores, x.contributions = append(x.b.stores, ref), append(x.contributions, ref)
	return ref
}

// describeContributions completes a declaration. The store has the keys and options of the first
// table, and the version and old name of the aggregate.
func describeContributions(d *state.Decl, tables []*tableInfo, owner *state.Decl) {
	first := tables[0].rows.decl
	d.Layout = state.Layout{Form: state.ByKey, Key: first.Layout.Key, IsInternal: true, HasContributions: true,
		Erasure: state.Erasure{Like: first, Refusal: fmt.Sprintf("it follows store %q; erase the key there", first.Name)}}
	d.Kind, d.Key, d.Value, d.Own, d.MayLag = "keyvalue", first.Key, "contribution", true, true
	d.KeySerdes, d.ValueSerdes = first.KeySerdes, []any{serde.Bytes()}
	d.DecodeKey, d.KeyPartitioner = first.DecodeKey, first.KeyPartitioner
	d.InMemory, d.Expected = first.InMemory, first.Expected
	if owner != nil {
		if d.Version = owner.Version; owner.OldName != "" {
			d.OldName = owner.Before(d.Name)
		}
	}
	d.Open = func(env state.Env) state.Live { return rows.NewTable(d, env) }
}

// connectContributions adds the stores to the topology, once it is known which tables are stored.
// The rows of windows expire without a delete, so their entries would stay for ever.
func (b *Builder) connectContributions() {
	for _, t := range b.tables {
		t.followers = nil // an earlier Build may have set them
	}
	for _, x := range b.groupings {
		tables := x.table.bases()
		hasOtherRows := func(t *tableInfo) bool {
			return t.keyType == nil || t.keyType != x.table.keyType || !t.stored()
		}
		if len(x.contributions) == 0 || slices.ContainsFunc(tables, hasOtherRows) {
			continue
		}
		for _, ref := range x.contributions {
			ref.isUsed = true
			ref.node.uses(ref.decl)
		}
		for _, t := range tables {
			if t != x.table && !slices.Contains(t.followers, x) {
				t.followers = append(t.followers, x)
			}
		}
	}
}

// The keys of wiring.built for a grouping.
type (
	topicsOf   struct{ *groupedRows } // a []*operator.Contributions
	followerOf struct{ *groupedRows } // an operator.Follower
)

// withContributions returns send, behind the store of its topic if there is one.
func withContributions[K comparable, V any](
	w *wiring, x *groupedRows, ref *storeRef, key, value any, send engine.Receive[K, operator.Change[V]],
) engine.Receive[K, operator.Change[V]] {
	if !ref.isUsed || w.err != nil {
		return send
	}
	slot := slices.IndexFunc(w.task.Sub.Stores, func(d *state.Decl) bool { return d.Name == ref.decl.Name })
	c := operator.NewContributions(w.task, slot, typed[K](key), typed[V](value), send)
	topics, _ := w.built[topicsOf{x}].([]*operator.Contributions[K, V])
	w.built[topicsOf{x}] = append(topics, c)
	return c.Receive
}

// openGrouping returns nil if the grouping has no stores. Call it after its topics are built.
func openGrouping[K comparable, V any, K2 comparable, V2 any](
	w *wiring, x *groupedRows, from side[K, V], n *node, f func(K, V) (K2, V2),
) *operator.Grouping[K, V, K2, V2] {
	topics, _ := w.built[topicsOf{x}].([]*operator.Contributions[K2, V2])
	if topics == nil {
		return nil
	}
	var tables []operator.KeySource[K]
	g := &operator.Grouping[K, V, K2, V2]{Task: w.task, Node: n.run, Topics: topics, Rows: from.partner(w)}
	for _, t := range x.table.bases() {
		keys := storedKeys(w, t, codec[K]{s: t.rows.keys})
		if w.err != nil {
			return nil
		}
		if g.Keys == nil {
			g.Keys = keys
		}
		tables = append(tables, operator.KeySource[K]{Store: t.rows.decl.Name, Decode: keys.Decode})
	}
	g.Fill(f, tables)
	return g
}

// followed returns the function with which a stored table sends its updates.
func followed[K comparable, V any](w *wiring, t *tableInfo, next engine.Receive[K, V]) engine.Receive[K, V] {
	for _, x := range t.followers {
		if f, ok := w.built[followerOf{x}].(operator.Follower[K]); ok {
			next = operator.Followed(f, next)
		}
	}
	return next
}
