package operator

import (
	"reflect"
	"slices"

	"github.com/kolkstreams/kolk/internal/codec/deep"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/serde"
)

// A user's function may change its argument, and so may the operators that get its result. So a
// join copies a stored value that it passes to several calls. Other values may refer to a large
// catalogue, or have pointers that the program compares, so a copy would break pure functions. They
// are shared, and checkReuse reports a change.

// cloned returns a copy of v that may be changed in place, or v itself if w is nil.
func cloned[V any](w *deep.Walker, v V) V {
	if w == nil {
		return v
	}
	own := new(v)
	w.Copy(own)
	return *own
}

// recordCopier copies the parts of a value that its serde stores: see deep.Walker.CopyOwned.
type recordCopier[V any] struct {
	walker       *deep.Walker // nil if the values have no references
	serde        serde.Serde[V]
	encoded      []byte // nil once it is decoded
	decoded, own V
	err          error
}

// begin takes the encoded value of the next record.
func (c *recordCopier[V]) begin(encoded []byte) { c.encoded = encoded }

func (c *recordCopier[V]) copyOf(v V) V {
	if c.walker == nil {
		return v
	}
	if c.encoded != nil {
		// A serde may return a part of its input, which v would then seem to share with other records.
		c.decoded, c.err = c.serde.Decode(slices.Clone(c.encoded))
		c.encoded = nil
	}
	if c.err != nil {
		return cloned(c.walker, v) // the join reports the error if the record becomes a partner
	}
	c.own = v
	c.walker.CopyOwned(&c.own, &c.decoded)
	return c.own
}

// newReuseWatch returns the watch for checkReuse, which is nil in production.
func newReuseWatch[V any](t *engine.Context, n *graph.Node) *ValueWatch {
	return NewValueWatch(t, n, reflect.TypeFor[V](), nil)
}

// checkReuse is called before each use of a shared value, and reports a change since the last one.
// *fingerprint must be 0 at the first use. w may be nil.
func checkReuse[V any](w *ValueWatch, fingerprint *uint64, v V) {
	if w != nil {
		w.checkReuse(fingerprint, new(v))
	}
}

func (w *ValueWatch) checkReuse(fingerprint *uint64, value any) {
	now := w.walker.Fingerprint(value)
	if *fingerprint != 0 && now != *fingerprint {
		w.report("argument of", w.node, "it uses a value again that a function has changed in place", copyFirst)
	}
	*fingerprint = now
}

// isHeldDownstream reports whether n, or a node downstream, keeps decoded values until the commit.
func isHeldDownstream(t *engine.Context, n *graph.Node) bool {
	return slices.ContainsFunc(t.Sub.Nodes, func(x *graph.Node) bool {
		holdsRows := x.Holds == graph.UntilCommit && x.Sends == graph.Updates && x.Keys == graph.SameKeys
		return holdsRows && slices.Contains(graph.Walk(parentsOf, x), n)
	})
}

func parentsOf(n *graph.Node) []*graph.Node { return n.Parents }
