package topology

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/codec/shape"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
)

// forgetting is what a serde does not bring back of the values of a type. The zero value is
// nothing.
type forgetting struct {
	of reflect.Type
	shape.Forgotten
}

// forgottenBy judges a serde. hasFineTimes says that times may have more digits than milliseconds.
func forgottenBy(s any, hasFineTimes bool) forgetting {
	s = innermost(s)
	if t := shape.OfSerde(s); t != nil && t.Err == nil {
		of := t.Nodes[0].Go
		return forgetting{of, shape.Forgotten{Problem: lostInJSON(of, true),
			Remedy: `change the type so that JSON keeps all of it, or tag a field that is meant to be forgotten ` +
				`with json:"-"; docs/changing.md#json-types says how to keep the state`}}
	}
	if d := shape.DerivedOf(s); d != nil {
		return forgetting{withoutPointer(d.GoType()), d.Forgets(hasFineTimes)}
	}
	return forgetting{}
}

func innermost(s any) any {
	if w, ok := s.(shape.Wrapper); ok {
		return innermost(w.WrappedSerde())
	}
	return s
}

// checkKept reports a serde that forgets part of what n writes to a store or a repartition topic.
// what is "key" or "value".
func (n *node) checkKept(s any, what string) {
	if forgottenBy(s, true).Problem == "" { // the usual case needs no walk of the graph
		return
	}
	upstream := n.upstream()
	var inputs []any
	for _, x := range upstream {
		if x.kind != source || x.from != nil || x.format == nil {
			continue
		}
		if what == "key" {
			inputs = append(inputs, x.format.key.s)
		} else {
			inputs = append(inputs, x.format.value.s)
		}
	}
	hasFineTimes := slices.ContainsFunc(upstream, (*node).mayReadFineTimes)
	lost := forgottenBy(s, hasFineTimes)
	// An operator that sends events stores what it gets, and not what its function returns.
	isMade := slices.ContainsFunc(upstream, func(x *node) bool {
		return x.makes(lost.of) && (x != n || n.run.Sends != graph.Events)
	})
	// What the serde of an input has left out as well cannot be lost again.
	wasNeverRead := slices.ContainsFunc(inputs, func(in any) bool { return forgottenBy(in, hasFineTimes) == lost })
	isOnlyCounted := what == "value" && slices.ContainsFunc(n.b.nodes, func(x *node) bool {
		return x.counted && x.from != nil && slices.Contains(x.from.parents, n)
	})
	if wasNeverRead && !isMade || isOnlyCounted {
		return
	}
	n.b.refuseForgetting(lost, what, n.id, n.run.Name, n.run.Place)
}

// mayReadFineTimes reports whether n reads a topic whose times may be finer than milliseconds.
func (n *node) mayReadFineTimes() bool {
	if n.kind != source || n.from != nil || n.format == nil {
		return false
	}
	d := shape.DerivedOf(innermost(n.format.value.s))
	return d == nil || d.HasFineTimes()
}

// checkKeptByProcessor is checkKept for a store that the user has declared, and fills at will.
func (b *Builder) checkKeptByProcessor(d *state.Decl, n *node) {
	hasFineTimes := slices.ContainsFunc(n.upstream(), (*node).mayReadFineTimes)
	for _, s := range d.KeySerdes {
		b.refuseForgetting(forgottenBy(s, hasFineTimes), "key", n.id, d.Name, d.Place)
	}
	for _, s := range d.ValueSerdes {
		b.refuseForgetting(forgottenBy(s, hasFineTimes), "value", n.id, d.Name, d.Place)
	}
}

// refuseForgetting reports each loss once, although a type may pass many stores and topics.
func (b *Builder) refuseForgetting(lost forgetting, what string, at int, name, place string) {
	isReported := func(f declaredFault) bool { return strings.HasSuffix(f.Problem, ", because "+lost.Problem) }
	if lost.Problem == "" || slices.ContainsFunc(b.faults, isReported) {
		return
	}
	b.faults.add(at, name, fmt.Sprintf("its %ss of type %v would not come back whole from a store or a repartition "+
		"topic, because %s", what, lost.of, lost.Problem), lost.Remedy, place)
}
