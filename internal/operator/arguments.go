package operator

import (
	"reflect"
	"slices"

	"github.com/kolkstreams/kolk/internal/codec/deep"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// A user's function may change its argument, and so may the operators that get its result. So an
// operator that passes one value to several calls keeps them apart. Its deep.Walker is nil if the
// values have no references.

// cloned returns a copy of v that may be changed in place.
func cloned[V any](w *deep.Walker, v V) V {
	if w == nil {
		return v
	}
	own := new(v)
	w.Copy(own)
	return *own
}

// reusedArgument keeps the value of a record intact for each of its windows. As long as nothing
// changes the value, all get the original, which is cheaper and keeps its pointers comparable.
type reusedArgument struct {
	walker       *deep.Walker
	variable     any // points to the argument of the next call
	alwaysCopies bool

	backup      reflect.Value
	fingerprint uint64
	isReused    bool // the record may have several windows
	hasBackup   bool
}

// newReusedArgument returns nil if the variable has no references. Set alwaysCopies if a result may
// contain the argument, and is still in use during the next call.
func newReusedArgument(variable any, alwaysCopies bool) *reusedArgument {
	typ := reflect.TypeOf(variable).Elem()
	w := deep.NewWalker(typ)
	if w == nil {
		return nil
	}
	return &reusedArgument{walker: w, variable: variable, alwaysCopies: alwaysCopies, backup: reflect.New(typ)}
}

// begin starts a record. a may be nil.
func (a *reusedArgument) begin(isReused bool) {
	if a != nil {
		a.isReused, a.hasBackup = isReused, false
	}
}

// prepare is called before each call, when the variable has been set to the record's value.
func (a *reusedArgument) prepare() {
	switch {
	case !a.isReused:
	case a.alwaysCopies:
		a.walker.Copy(a.variable)
	case !a.hasBackup:
		a.backup.Elem().Set(pointee(a.variable))
		a.walker.Copy(a.backup.Interface())
		a.fingerprint, a.hasBackup = a.walker.Fingerprint(a.variable), true
	case a.walker.Fingerprint(a.variable) != a.fingerprint:
		pointee(a.variable).Set(a.backup.Elem())
		a.walker.Copy(a.variable)
	}
}

// isHeldDownstream reports whether n, or a node downstream, keeps decoded values until the commit.
func isHeldDownstream(t *engine.Context, n *graph.Node) bool {
	return slices.ContainsFunc(t.Sub.Nodes, func(x *graph.Node) bool {
		holdsRows := x.Holds == graph.UntilCommit && x.Sends == graph.Updates && x.Keys == graph.SameKeys
		return holdsRows && slices.Contains(graph.Walk(parentsOf, x), n)
	})
}

func parentsOf(n *graph.Node) []*graph.Node { return n.Parents }

// isSelfJoin reports whether the value that one side of a join gets may also reach the other side.
func isSelfJoin(t *engine.Context, side *graph.Node) bool {
	upstream := graph.Walk(parentsOf, side)
	isUpstream := func(n *graph.Node) bool { return slices.Contains(upstream, n) }
	for _, merge := range t.Sub.Nodes {
		if i := slices.Index(merge.Parents, side); i >= 0 && len(merge.Parents) == 2 {
			return slices.ContainsFunc(graph.Walk(parentsOf, merge.Parents[1-i]), isUpstream)
		}
	}
	return false
}
