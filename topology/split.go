package topology

import (
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator"
)

// Split divides a stream into branches. A record that no branch takes goes to Rest. If Rest is not
// called, the record is dropped and counted as "unmatched".
type Split[K comparable, V any] struct{ s *split }

// split is a Split without its types. It is nil for the zero Stream.
type split struct {
	at       *flow
	branches []branch
	rest     *flow
}

// branch is one branch. take is nil for Rest.
type branch struct {
	take any
	out  *outlet
}

// Split returns a Split of the stream. Each record goes to the first branch that takes it.
//
//go:noinline
func (s Stream[K, V]) Split() *Split[K, V] {
	return &Split[K, V]{flowOf(s.s).split(func(t *engine.Context, n *graph.Node, branches []operator.Branch) any {
		return operator.Split[K, V](t, n, branches)
	})}
}

func (f *flow) split(build func(*engine.Context, *graph.Node, []operator.Branch) any) *split {
	if f == nil {
		return nil
	}
	o := settings{place: caller()}
	at := f.addNode(f.at.b.number(opBranch, o), o)
	at.run.Splits = true
	s := &split{at: f.behind(at)}
	f.at.attach(at.node, func(w *wiring) any {
		branches := make([]operator.Branch, len(s.branches))
		for i, way := range s.branches {
			branches[i] = operator.Branch{Node: way.out.run, Take: way.take, Next: way.out.receive(w)}
		}
		return build(w.task, at.run, branches)
	})
	return s
}

// Branch returns the records for which take returns true and that no earlier branch has taken.
func (s *Split[K, V]) Branch(name string, take func(K, V) bool) Stream[K, V] {
	return streamOf[K, V](s.s.branch(name, take != nil, take))
}

// Rest returns the records that no branch takes. It may be called before, between or after the
// branches.
func (s *Split[K, V]) Rest() Stream[K, V] { return streamOf[K, V](s.s.others()) }

func (s *split) others() *flow {
	if s == nil {
		return nil
	}
	if n := s.at.at.node; s.rest != nil {
		n.b.faults.add(len(n.b.nodes), n.run.Name, "Rest was called twice",
			"keep the stream that the first call returned, and use it twice", caller())
	} else {
		s.rest = s.branch("default", true, nil)
	}
	return s.rest
}

func (s *split) branch(name string, given bool, take any) *flow {
	if s == nil {
		return nil
	}
	n := s.at.at.node
	n.b.count++
	out := s.at.addNode(opRelay.named(n.run.Name+"-"+name), settings{place: caller()})
	if name == "" {
		out.node.fault("the branch has no name", "name it; the name shows in descriptions and errors")
	}
	out.node.needs(given)
	if n.b.built == nil {
		s.branches = append(s.branches, branch{take, out})
	}
	return s.at.behind(out)
}
