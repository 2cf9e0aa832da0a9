package topology

import (
	"cmp"
	"reflect"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/store"
)

// Min keeps the smallest score of the rows of each key. When the last row with that score changes
// or is deleted, the next score takes its place. Min sends an update only when the result changes,
// and a delete when the key has no rows left.
//
// score must return equal results for equal rows. A NaN, or a string of more than 1,000 bytes,
// makes the record fail. The results have the serde of the values if the type is the same, and
// otherwise the default one.
//
// The store name has the results, and `<name>-scores` a small row for each key and score. The bound
// is that of the scores: FiniteKeys says how many there are, of all keys together. With a TTL, a
// score leaves when no row has been added with it for that long; see GroupedTable.
//
// After a crash under kolk.AtLeastOnce, a score can stay or leave wrongly.
func (g GroupedTable[K, V]) Min[S cmp.Ordered](
	name string, bound store.Bound, score func(V) S, opts ...StateOption,
) Table[K, S] {
	if g.g == nil {
		return Table[K, S]{}
	}
	return extreme(g.g, name, bound, score, false, gather(g.g.at.b, opts))
}

// Max is Min for the largest score.
func (g GroupedTable[K, V]) Max[S cmp.Ordered](
	name string, bound store.Bound, score func(V) S, opts ...StateOption,
) Table[K, S] {
	if g.g == nil {
		return Table[K, S]{}
	}
	return extreme(g.g, name, bound, score, true, gather(g.g.at.b, opts))
}

func extreme[K comparable, V any, S cmp.Ordered](
	g *groupedTable[K, V], name string, bound store.Bound, score func(V) S, isMax bool, o settings,
) Table[K, S] {
	rows, layout := declare[K, S](g.at.b, name, store.FiniteKeys(1), o), "min"
	if isMax {
		layout = "max"
	}
	x := declareSecond(g.at.b, rows.storeRef, "-scores", g.rows.limits(name, bound, 1), func() (string, any) {
		return layout + "(" + reflect.TypeFor[S]().Kind().String() + ")", nil
	})
	rows.bounds = []*storeRef{x.storeRef}
	in, tracked := addTracker(g, rows.storeRef, x.decl, o)
	in = addSecond(in, g.key, x, o)
	tracked.belongsTo(x.node)
	t := tableBehind(x, opExtreme, g.key, inherit[V, S](g.value, nil), rows, score != nil)
	t.info.regroups, t.info.subtracts = true, tracked == nil
	in.attach(t.at.node, func(w *wiring) engine.Receive[K, operator.Change[V]] {
		e := operator.Extreme[K, V, S]{Store: x.decl.Name, Key: keysOf(w, g.key, x), Score: score, IsMax: isMax,
			Tracker: tracked.open(w), Results: t.open(w), Next: t.at.receive(w)}
		if w.err != nil {
			return nil
		}
		return operator.WithoutRowHeader(e.Tracker, operator.Extremes(w.task, t.at.run, e))
	})
	return Table[K, S]{t}
}
