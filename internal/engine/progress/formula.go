package progress

import (
	"math"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// Never is the hold of a node that holds nothing.
const Never = math.MaxInt64

// Formula computes the least watermark of the outputs of some nodes, within their sub-topology. It
// has a term for each source, holder and meeting of paths before them, so it is cheap enough to be
// computed for each record.
type Formula struct {
	Terms []Term // each after those that it depends on
	last  []int
}

// Term is the watermark of the output of a node.
type Term struct {
	Node *graph.Node
	// Floor, unless it is nil, returns a time that the input of the node counts as having reached.
	Floor    func() int64
	from     []int
	earliest func(at int64) int64
}

// Value is the value of a term, in ms, and the term whose own value has set it.
type Value struct {
	At int64
	By int
}

// NewFormula returns the formula for the outputs of some nodes. holds reports whether a node may
// have a hold.
func NewFormula(of []*graph.Node, holds func(*graph.Node) bool) *Formula {
	return newFormula(of, holds, func(n *graph.Node) func(int64) int64 { return n.Earliest })
}

func newFormula(of []*graph.Node, holds func(*graph.Node) bool, earliest func(*graph.Node) func(int64) int64) *Formula {
	f, known := new(Formula), make(map[*graph.Node]int)
	var terms func(nodes []*graph.Node) []int
	terms = func(nodes []*graph.Node) (all []int) {
		for _, n := range nodes {
			k, ok := known[n]
			if !ok {
				x := Term{Node: n, from: terms(streamsOf(n)), earliest: earliest(n)}
				if k = len(f.Terms); len(x.from) == 1 && x.earliest == nil && !holds(n) {
					k = x.from[0]
				} else {
					f.Terms = append(f.Terms, x)
				}
				known[n] = k
			}
			if !slices.Contains(all, k) {
				all = append(all, k)
			}
		}
		return all
	}
	f.last = terms(of)
	return f
}

// Least returns the watermark. values has, by term, the watermark of a source or the hold of
// another node. Least overwrites them.
func (f *Formula) Least(values []Value) Value {
	for k := range f.Terms {
		x := &f.Terms[k]
		v := least(values, x.from)
		if x.Floor != nil {
			v.At = max(v.At, x.Floor())
		}
		if x.earliest != nil && v.At != Never {
			v.At = x.earliest(v.At)
		}
		if values[k].At < v.At {
			v = Value{values[k].At, k}
		}
		values[k] = v
	}
	return least(values, f.last)
}

func least(values []Value, of []int) Value {
	v := Value{Never, -1}
	for _, k := range of {
		if values[k].At < v.At {
			v = values[k]
		}
	}
	return v
}

// streamsOf returns the parents of a node without the table whose rows it waits for: rows are not
// part of what the node sends. It also leaves out Node.Returns.
func streamsOf(n *graph.Node) []*graph.Node {
	if last := len(n.Parents) - 1; last > 0 && (n.GetsUpdates || n.Returns != nil) {
		return n.Parents[:last]
	}
	return n.Parents
}

// formerEarliest is Node.Earliest for a task that commits no holds: all that a node may hold
// counts.
func formerEarliest(n *graph.Node) func(int64) int64 {
	if n.Waits == 0 {
		return n.Earliest
	}
	return func(at int64) int64 { return span.Sub(at, n.Waits) }
}
