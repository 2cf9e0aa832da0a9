package topology

import (
	"fmt"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/window"
)

// Regroup groups the results of Final by the key that f returns, to aggregate them again in the
// same windows. Each result counts for its own window only, also if windows overlap. The results go
// through a repartition topic named after the aggregation's store. Their event time is the last
// millisecond of their window.
//
// A window of the new aggregation closes as soon as all tasks before the topic have sent their
// results for it. So it has no grace period of its own. With NewUnordered, a quiet partition whose
// task has the window open holds the window back for all keys, with a notice, unless you set
// kolk.Config.CloseIdle. And a task that has no open window is not waited for. If it then gets a
// record that trails the other partitions by more than the grace period, its result can be late.
//
// Build rejects Merge and MapRecordValues between Final and Regroup. It also rejects sliding
// windows and sessions, because each key has other ones.
func (s WindowStream[K, V]) Regroup[K2 comparable, V2 any](
	f func(window.Key[K], V) (K2, V2), opts ...GroupOption,
) Windowed[K2, V2] {
	if s.s == nil {
		return Windowed[K2, V2]{}
	}
	from := s.s
	o := gather(from.at.b, opts)
	plain := settings{place: o.place}
	out := add[K2, V2](from.at.b, from.at.b.number(opRegroup, plain), plain, from.at.node)
	out.node.needs(f != nil)
	x := regrouped(out.node, from.spans)
	if x == nil {
		return Windowed[K2, V2]{}
	}
	from.at.attach(out.node, func(w *wiring) engine.Receive[window.Key[K], V] {
		next := operator.Map(w.task, out.run, f, out.receive(w))
		return func(r *engine.Rec, k window.Key[K], v V) {
			at := r.Time
			r.Time = k.End().UnixMilli() - 1
			next(r, k, v)
			r.Time = at
		}
	})
	return Windowed[K2, V2]{&grouped[K2, V2]{o: o, s: &stream[K2, V2]{
		at: out, key: inherit[K, K2](from.key, out.node), value: inherit[V, V2](from.value, out.node), rekeyedBy: out.node,
	}}, x}
}

// regrouped completes the node of a Regroup, and returns the windows behind it; nil after a fault.
func regrouped(n *node, from *spans) *spans {
	final := n.parents[0]
	for final.run.Sends == graph.Events && !final.run.OnlyForwards && !final.run.SetsTime {
		final = final.parents[0]
	}
	switch {
	case len(from.faults()) > 0: // already reported
		return nil
	case from.session || from.w.Kind() == span.Sliding:
		n.fault(fmt.Sprintf("Regroup needs windows that all keys share, but these are %s", from),
			"use tumbling, hopping or calendar windows; or call Map, and group the results into new windows")
		return nil
	case final.run.Sends == graph.Events:
		n.fault("Regroup follows Merge or MapRecordValues, so it cannot tell when a window is complete",
			"call it on the result of Final; or call Map, and group the results into new windows")
		return nil
	case final.run.Sends != graph.Finals:
		n.fault("Regroup gets updates, so it would count a window several times", "call it on the result of Final")
		return nil
	}
	// The node gets the start of the first window that is open. That window must stay open behind the
	// topic, where it closes at its last millisecond.
	n.run.Earliest = func(start int64) int64 { return span.Sub(from.w.End(start), 2) }
	return &spans{spec: from.spec, w: from.w.Regrouped()}
}
